//! Reads the entries of a store while its server writes, one range of keys at a time.
//!
//! A transaction of bbolt overwrites no page of the one before it. So what is read while none ends is
//! whole. A busy server leaves no time for the file, but enough for a [`Route`] from the root to one
//! page. A route also shows which keys belong below that page.
//!
//! Few leaves need a route of their own. One that is equal in a copy before its parent's route, and in
//! a copy after it, had those bytes in between.
//!
//! Each entry is as the store had it at some moment of the read, and none is missing that it had
//! throughout. All entries together may be no state that it ever had, so they are no backup.

use std::collections::{BTreeMap, HashMap};
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::path::Path;

use super::bolt::{Child, HEADER, Store, count_pages, has_id, is_leaf, list_children, locate_root};
use super::error::Result;
use super::raft_store::{DATA, save_entries};
use super::snapshot::{Meta, Put, entry_length, pack};
use baoctl_core::files::{PrivateFile, file_error};

/// Comes after each key, since keys are UTF-8.
const END: &[u8] = &[0xff];
/// Digits of the transaction after the pages of a route.
const DIGITS: usize = 20;
/// The least number of routes in a round. Fewer are repeated, since a transaction may spoil each.
const LEAST_ROUTES: usize = 16;
/// The number of pages after which a round takes no further route.
const MOST_PAGES: u64 = 2048;

/// The keys from the first on, and before the second.
type Keys = (Vec<u8>, Vec<u8>);

/// The way from the root of a store to one page, as the pages were when they were last seen.
///
/// Its answer has the pages, and then the id of the transaction in 20 digits: 0 if one has ended.
#[derive(Debug, Clone, Default)]
pub struct Route {
    /// The place of each page among the children of the one before it.
    path: Vec<usize>,
    /// The length of each page, in pages.
    lengths: Vec<u64>,
    /// For each page but the last, the offset in it of the next one's id.
    offsets: Vec<u64>,
}

impl Route {
    /// Writes it as a line for a script: each length, with the offsets between them.
    pub fn to_line(&self) -> String {
        let hops = self.offsets.iter().zip(&self.lengths[1..]);
        let hops = hops.map(|(offset, length)| format!(" {offset} {length}"));
        format!("{}{}\n", self.lengths[0], Vec::from_iter(hops).concat())
    }

    fn count_pages(&self) -> u64 {
        self.lengths.iter().sum()
    }
}

enum Leaf {
    /// The id of a page in the first copy.
    Copied(u64),
    Read(Vec<u8>),
}

/// What is known so far of the entries of a running server.
pub struct LiveEntries {
    copy: Store,
    /// True until the second copy: only routes between the two say something about their leaves.
    is_between_copies: bool,
    /// True if no transaction has ended during the first copy.
    is_copy_whole: bool,
    /// The branches, and the headers of the leaves, by their paths.
    seen: HashMap<Vec<usize>, Vec<u8>>,
    /// The leaves by their first possible key, each with the key after its last possible one.
    leaves: BTreeMap<Vec<u8>, (Vec<u8>, Leaf)>,
}

impl LiveEntries {
    /// Begins with a copy of the file, which was read from its start. The copy may be removed at once.
    pub fn new(copy: &Path) -> Result<Self> {
        Ok(Self {
            copy: Store::open(copy)?,
            is_between_copies: true,
            is_copy_whole: false,
            seen: HashMap::new(),
            leaves: BTreeMap::new(),
        })
    }

    pub const fn page_size(&self) -> u64 {
        self.copy.page_size
    }

    /// True if the leaves of the first copy still have to be compared with a second one.
    pub const fn needs_second_copy(&self) -> bool {
        self.is_between_copies && !self.is_copy_whole
    }

    /// Lists the next routes to follow; none if each key is covered.
    pub fn plan_routes(&self) -> Vec<Route> {
        let (mut routes, all) = (Vec::new(), (Vec::new(), END.to_vec()));
        self.descend(Route::default(), &all, &self.list_gaps(), &mut routes);
        let (count, mut pages) = (routes.len().max(LEAST_ROUTES), 0);
        let has_room = |it: &Route| {
            let before = pages;
            pages += it.count_pages();
            before < MOST_PAGES
        };
        let repeated = routes.into_iter().cycle().take(count);
        repeated.take_while(has_room).collect()
    }

    /// Takes the answers to these routes. Returns false if they have shown nothing new.
    pub fn take_answers(&mut self, routes: &[Route], mut answers: &[u8]) -> Result<bool> {
        let before = (self.seen.len(), self.list_gaps());
        for route in routes {
            let length = self.measure(route.count_pages());
            let Some((answer, rest)) = answers.split_at_checked(length + DIGITS) else {
                return Err(self.copy.damaged("a page"));
            };
            answers = rest;
            let (pages, transaction) = answer.split_at(length);
            match String::from_utf8_lossy(transaction).parse::<u64>() {
                Ok(0) | Err(_) => {}
                Ok(id) if id == self.copy.transaction => self.is_copy_whole = true,
                Ok(_) => self.take_pages(route, pages),
            }
        }
        Ok(before != (self.seen.len(), self.list_gaps()))
    }

    /// Forgets each leaf of the first copy that differs in this one.
    pub fn take_second_copy(&mut self, copy: &Path) -> Result<()> {
        let (first, second) = (&self.copy, Store::open(copy)?);
        self.leaves.retain(|_, (_, leaf)| match leaf {
            Leaf::Copied(id) => {
                matches!((first.page(*id), second.page(*id)), (Ok(a), Ok(b)) if a == b)
            }
            Leaf::Read(_) => true,
        });
        self.is_between_copies = false;
        Ok(())
    }

    /// Saves the entries in the form of a snapshot. Returns false if the store has none.
    pub fn save(&self, out: &Path) -> Result<bool> {
        if self.is_copy_whole {
            return Ok(save_entries(&self.copy, out)?.is_some());
        }
        let (mut size, mut pass_leaf) = (0, self.pass_leaves());
        while pass_leaf(&mut |key, value| size += entry_length(key.len(), value.len()) as u64)? {}
        let mut file = PrivateFile::create(out)?;
        let mut pass_leaf = self.pass_leaves();
        let meta = Meta::of_store(Meta::converted(size).index, size);
        pack(&mut file, out, &meta, |it| pass_leaf(it))?;
        file.publish()?;
        Ok(size > 0)
    }

    /// Returns a function that passes on the entries of the next leaf, and returns false at the end.
    ///
    /// Leaves of different moments may overlap, and then the first one counts.
    fn pass_leaves(&self) -> impl FnMut(&mut Put<'_>) -> Result<bool> + Send {
        let (mut leaves, mut from): (_, &[u8]) = (self.leaves.values(), &[]);
        move |put| {
            let Some((end, leaf)) = leaves.next() else {
                return Ok(false);
            };
            let mut entries = self.copy.list_elements(match leaf {
                Leaf::Copied(id) => self.copy.page(*id)?,
                Leaf::Read(page) => page.clone(),
            });
            while let Some(entry) = entries.next()? {
                if from <= entry.key && entry.key < end.as_slice() {
                    let key = str::from_utf8(entry.key).map_err(|_| self.copy.damaged("a key"))?;
                    put(key, entry.value);
                }
            }
            from = from.max(end.as_slice());
            Ok(true)
        }
    }

    fn measure(&self, pages: u64) -> usize {
        usize::try_from(pages * self.page_size()).unwrap_or_default()
    }

    /// Lists the ranges of keys that no leaf covers, in order.
    fn list_gaps(&self) -> Vec<Keys> {
        let (mut gaps, mut from): (_, &[u8]) = (Vec::new(), &[]);
        let ranges = self
            .leaves
            .iter()
            .map(|(start, it)| (&start[..], &it.0[..]));
        for (start, end) in ranges.chain([(END, END)]) {
            if from < start && !self.is_copy_whole {
                gaps.push((from.to_vec(), start.to_vec()));
            }
            from = from.max(end);
        }
        gaps
    }

    /// Lists the children of a page with their keys. The root has one: the top of the entries.
    fn list_below(&self, depth: usize, page: &[u8], keys: &Keys) -> Vec<(Child, Keys)> {
        if page.len() < self.measure(count_pages(page)) {
            return Vec::new();
        } else if depth == 0 {
            return Vec::from_iter(locate_root(page, DATA).map(|it| (it, keys.clone())));
        }
        let children = list_children(page);
        let inner = children.iter().skip(1).map(|it| it.key.clone());
        let mut limits = vec![keys.0.clone()];
        limits.extend(inner.chain([keys.1.clone()]));
        let ranges = limits.windows(2).map(|it| (it[0].clone(), it[1].clone()));
        children.into_iter().zip(ranges).collect()
    }

    /// Continues a route towards each gap among these keys, as far as the pages are known.
    fn descend(&self, mut route: Route, keys: &Keys, gaps: &[Keys], routes: &mut Vec<Route>) {
        let next = gaps.get(gaps.partition_point(|gap| gap.1 <= keys.0));
        if next.is_none_or(|gap| gap.0 >= keys.1) {
            return;
        }
        let page = self.seen.get(&route.path).map_or_default(Vec::as_slice);
        let children = self.list_below(route.path.len(), page, keys);
        // The last page may have grown since.
        let length = count_pages(page) + u64::from(children.is_empty());
        let most = self.copy.size / self.page_size();
        route.lengths.push(length.min(most));
        if children.is_empty() {
            return routes.push(route);
        }
        for (place, (child, keys)) in children.into_iter().enumerate() {
            let mut route = route.clone();
            route.path.push(place);
            route.offsets.push(child.offset);
            self.descend(route, &keys, gaps, routes);
        }
    }

    /// Takes pages of one transaction, as far as the route was still right.
    fn take_pages(&mut self, route: &Route, mut pages: &[u8]) {
        let (mut keys, mut id) = ((Vec::new(), END.to_vec()), None);
        for (depth, length) in route.lengths.iter().enumerate() {
            let (page, rest) = pages.split_at(self.measure(*length));
            if id.is_some_and(|id| !has_id(page, id)) {
                return;
            }
            let (path, whole) = (route.path[..depth].to_vec(), count_pages(page));
            if depth > 0 && is_leaf(page) {
                self.seen.insert(path, page[..HEADER].to_vec());
                if whole <= *length {
                    self.add_leaf(keys, Leaf::Read(page.to_vec()));
                }
                return;
            }
            self.seen.insert(path, page.to_vec());
            let children = self.list_below(depth, page, &keys);
            let Some((place, offset)) = route.path.get(depth).zip(route.offsets.get(depth)) else {
                return self.add_copied_leaves(children);
            };
            match children.into_iter().nth(*place) {
                Some((child, below)) if child.offset == *offset => {
                    (pages, keys, id) = (rest, below, Some(child.id));
                }
                _ => return,
            }
        }
    }

    /// Adds the children that are leaves in the first copy, and begin with the right key there.
    fn add_copied_leaves(&mut self, children: Vec<(Child, Keys)>) {
        for (child, keys) in children {
            let is_copied = |page: Vec<u8>| {
                is_leaf(&page)
                    && matches!(self.copy.list_elements(page).next(), Ok(Some(it)) if it.key == child.key)
            };
            if self.is_between_copies && self.copy.page(child.id).is_ok_and(is_copied) {
                self.add_leaf(keys, Leaf::Copied(child.id));
            }
        }
    }

    fn add_leaf(&mut self, (start, end): Keys, leaf: Leaf) {
        if self.leaves.get(&start).is_none_or(|it| it.0 < end) {
            self.leaves.insert(start, (end, leaf));
        }
    }
}

/// Follows routes in a file of this machine, and returns their answers.
pub fn follow_routes(file: &Path, routes: &[Route]) -> Result<Vec<u8>> {
    let mut answers = Vec::new();
    for route in routes {
        let store = Store::open(file)?;
        let mut id = store.root;
        for (depth, length) in route.lengths.iter().enumerate() {
            let start = id.saturating_mul(store.page_size);
            let mut page = vec![0; usize::try_from(length * store.page_size).unwrap_or_default()];
            // A route that is no longer right may lead out of the file.
            let _ = store.file.read_at(&mut page, start);
            let offset = route.offsets.get(depth).copied().unwrap_or_default();
            let offset = usize::try_from(offset).unwrap_or_default();
            id = super::bolt::number(&page, offset, 8).unwrap_or_default();
            answers.extend(page);
        }
        let is_whole = Store::open(file)?.transaction == store.transaction;
        let transaction = if is_whole { store.transaction } else { 0 };
        write!(answers, "{transaction:0DIGITS$}").map_err(file_error("read", file))?;
    }
    Ok(answers)
}
