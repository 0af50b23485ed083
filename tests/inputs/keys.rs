//! The forms of unseal keys.

use baoctl_bao::Keys;
use baoctl_storage::shamir::split_secret;
use proptest::prelude::*;
use secrecy::ExposeSecret;

const A: &str = "q1nS0X2hT9uVb7Lk3mPz8cR4yWd6fJe5aGoHiN+/xYsB";
const B: &str = "//Zx1c2V3b4N5m6A7s8D9f0G1h2J3k4L5q6W7e8R9t0Y";
/// The only share of a server ends with `=`.
const ONLY: &str = "rjvjBtCL05OnvSOTmEZVrlJXz5rXH2bUJVhC0DmE23c=";
const TOKEN: &str = "s.Tq3mVn8Lw2Xc7Bk5Hj9Rd4Fz";

fn fill(form: &str) -> String {
    let hex = |it: &str| hex::encode(base64_simd::STANDARD.decode_to_vec(it).unwrap());
    let form = form.replace("@HA", &hex(A)).replace("@HB", &hex(B));
    form.replace("@A", A)
        .replace("@B", B)
        .replace("@O", ONLY)
        .replace("@T", TOKEN)
}

#[track_caller]
fn read(bytes: &[u8]) -> Vec<String> {
    let keys = Keys::read(bytes).unwrap();
    let all = keys.shares.iter().chain([&keys.token]);
    all.map(|it| it.expose_secret().to_owned()).collect()
}

const PLAIN: &str = "Unseal Key 1: @A\nUnseal Key 2: @B\n\nInitial Root Token: @T\n\nVault initialized with 2 key shares and a key \
                     threshold of 2. Please securely\ndistribute the key shares printed above.\nSee \"bao operator rotate-keys\".\n";

#[test]
fn each_form_gives_the_same_shares_and_token() {
    for form in [
        PLAIN,
        "\u{1b}[0mUnseal Key 1: @A\u{1b}[0m\r\n\u{1b}[0mUnseal Key 2: @B\u{1b}[0m\r\n\u{1b}[0mInitial Root Token: @T\u{1b}[0m\r\n",
        r#"{"unseal_keys_b64": ["@A ", "@B"], "unseal_keys_hex": ["@HA", "@HB"], "unseal_shares": 2, "recovery_keys_b64": [], "root_token": "@T"}"#,
        r#"{"keys": ["@HA", "@HB"], "keys_base64": ["@A", "@B"], "root_token": "@T"}"#,
        r#"{"unseal_keys_b64": [], "recovery_keys_b64": ["@A", "@B"], "root_token": "@T"}"#,
        "Defaulted container \"openbao\" out of: openbao, init\n{\n \"unsealKeys\": [\"@A\", \"@B\"],\n \"rootToken\": \"@T\"\n}\n",
        "recovery_keys_b64: []\nrecovery_keys_shares: 0\nroot_token: @T\nunseal_keys_b64:\n- @A\n- @B\nunseal_keys_hex:\n- @HA\n- @HB\nunseal_shares: 2\n",
        "unseal-key: |\n  @A\n  @B\nroot-token: '@T'\n",
        "@A\n@B\n@T",
        "# old: @O\nexport VAULT_UNSEAL_KEY_1=\"@A\" # Kim\nBAO_UNSEAL_KEY2='@B'\nUNSEAL_KEY_FILE=/keys\nDB_KEY=@O\nBAO_ROOT_TOKEN=@T\n",
        "UNSEAL_KEYS=@A,@B\nGITHUB_TOKEN=other\nVAULT_TOKEN=@T\n",
        "#!/bin/sh\nbao operator unseal @A\nbao operator unseal @B\nbao login @T\n",
        "Unseal keys: keep them safe\n\n1. `@A`\n2. `@B`\n\nRoot token:\n@T\n",
        "name;value\nKim;@A\nKey of Lee;@B\ntoken;@T\n",
        "[prod]\nkey1 = @A\nKey 2 (Lee): @B\nroot token = @T\n",
    ] {
        assert_eq!(read(fill(form).as_bytes()), [A, B, TOKEN], "{form}");
    }
}

fn encode(form: &str) -> String {
    base64_simd::STANDARD.encode_to_string(fill(form))
}

#[test]
fn secret_as_kubectl_prints_it_is_read_whatever_its_fields_are_called() {
    let init = r#"{"unseal_keys_b64": ["@A", "@B"], "root_token": "@T"}"#;
    let pem = format!("-----BEGIN CERTIFICATE-----\n{}\n", B.to_uppercase());
    for fields in [
        &[("root-token", "@T"), ("unseal-key", "@A\n@B\n")][..],
        &[("key1", "@A"), ("key2", "@B"), ("token", "@T\n")],
        &[
            ("vault-root", "@T"),
            ("vault-test", "vault-test"),
            ("vault-unseal-0", "@A"),
            ("vault-unseal-1", "@B"),
        ],
        &[
            ("a", "@A,@B"),
            ("b", "@T"),
            ("ca.crt", &pem),
            ("database", "@O"),
        ],
        &[("init.json", init)],
        &[("init.txt", PLAIN)],
    ] {
        let data: serde_json::Value = fields.iter().map(|it| (it.0, encode(it.1))).collect();
        let applied = format!("{{\"data\": {data}}}\n");
        let secret = serde_json::json!({
            "apiVersion": "v1", "data": data, "kind": "Secret",
            "metadata": {"annotations": {"kubectl.kubernetes.io/last-applied-configuration": applied}},
        });
        let list = serde_json::json!({"kind": "List", "items": [secret]});
        for object in [secret, list] {
            for text in [
                format!("{object:#}"),
                serde_saphyr::to_string(&object).unwrap(),
            ] {
                assert_eq!(read(text.as_bytes()), [A, B, TOKEN], "{text}");
            }
        }
    }
    let by_hand = fill("kind: Secret\ndata: {a: '@A'}\nstringData: {b: '@B', c: '@T'}\n");
    assert_eq!(read(by_hand.as_bytes()), [A, B, TOKEN]);
    let only = format!("kind: Secret\ndata: {{a: {}}}\n", encode("@O"));
    assert_eq!(read(only.as_bytes()), [ONLY, ""]);
}

#[test]
fn appended_set_of_shares_is_named_with_the_command_that_keeps_it() {
    let work = tempfile::tempdir().unwrap();
    let (json, plain) = (
        "{\n\"keys_base64\": [\"@A\", \"@B\"]\n}\n",
        "Key 1: @A\nKey 2: @B\n",
    );
    for old in [
        "Unseal Key 1: @O\n",
        "{\n\"unseal_keys_b64\": [\"@O\"]\n}\n",
    ] {
        for new in [json, plain] {
            let text = fill(&format!("{old}\n{new}"));
            let error = Keys::parse(&text).unwrap_err();
            let line = old.lines().count() + 2;
            assert!(
                error.contains(&format!(
                    "2 sets of unseal shares, which begin in lines 1 and {line}"
                )),
                "{error}"
            );
            std::fs::write(work.path().join("FILE"), text).unwrap();
            let kept = crate::expect(work.path(), error.split('\'').nth(1).unwrap(), 0, &[]);
            assert_eq!(read(kept.as_bytes()), [A, B, ""]);
        }
    }
    // The same shares again, and recovery keys beside them, are no second set.
    for form in [
        "Key 1: @A\nKey 1 (hex): @HA\n",
        "Recovery Key 1: @O\nUnseal Key 1: @A\n",
    ] {
        assert_eq!(read(fill(form).as_bytes())[0], A);
    }
}

#[test]
fn only_share_keeps_its_padding_and_needs_no_token() {
    for form in [
        "@O",
        "BAO_UNSEAL_KEY=@O\n",
        "Unseal Key 1: @O",
        "bao operator unseal @O",
        "[\"@O\"]",
    ] {
        assert_eq!(read(fill(form).as_bytes()), [ONLY, ""], "{form}");
    }
}

#[test]
fn each_encoding_is_read() {
    let text = fill(PLAIN).replace('\n', "\r\n");
    let marked = format!("\u{feff}{text}");
    let little = |text: &str| {
        text.encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect::<Vec<_>>()
    };
    let big = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
    let latin = [b"Schl\xfcssel\n", text.as_bytes()].concat();
    for bytes in [
        little(&marked),
        little(&text),
        big,
        latin,
        marked.into_bytes(),
    ] {
        assert_eq!(read(&bytes), [A, B, TOKEN]);
    }
}

#[test]
fn text_without_keys_is_refused_with_its_cause_and_never_quoted() {
    for (form, cause) in [
        (
            "{\"unseal_keys_b64\": [\"@A\"],\n}",
            "prints it: trailing comma",
        ),
        ("{\"unseal_keys_b64\": [\"@A", "no valid JSON"),
        ("root_token: @T", "found no unseal share"),
        ("", "found no unseal share"),
        ("key: ENC[AES256_GCM,data:@A]", "sops -d"),
    ] {
        let error = Keys::parse(&fill(form)).unwrap_err();
        assert!(
            error.contains(cause) && !error.contains(&A[..8]) && !error.contains(TOKEN),
            "{error}"
        );
    }
}

#[test]
fn bad_share_is_named_by_its_number() {
    // Five points of a polynomial that three determine.
    let three = split_secret(&[7; 32], 3).unwrap();
    let at = |x: u8| {
        let shift = |share: &baoctl_storage::shamir::Secret| {
            let mut share = share.clone();
            share[32] ^= x;
            share
        };
        let shifted: Vec<_> = three.iter().map(shift).collect();
        [
            &baoctl_storage::shamir::combine_shares(&shifted).unwrap()[..],
            &[x],
        ]
        .concat()
    };
    let shares: Vec<String> = (11..16)
        .map(|x| base64_simd::STANDARD.encode_to_string(at(x)))
        .collect();
    let judge = |shares: &[String]| Keys::parse(&shares.join("\n")).unwrap().find_bad_share(3);
    assert_eq!(judge(&shares), None);
    let others = [A.to_owned(), B.to_owned()];
    let two_sets = |sets: [&[String]; 2]| judge(&sets.concat()).unwrap();
    assert!(two_sets([&others, &shares]).contains("two sets: 1 to 2, and 3 to 7"));
    assert!(two_sets([&shares, &others]).contains("two sets: 1 to 5, and 6 to 7"));
    let single = Keys::parse(&fill("@A\n@O")).unwrap().find_bad_share(1);
    assert!(single.unwrap().contains("has a single one"));
    for index in 0..5 {
        let with = |share: String| {
            let mut shares = shares.clone();
            shares[index] = share;
            judge(&shares).unwrap()
        };
        let (own, number) = (&shares[index], index + 1);
        let other = if own.starts_with('A') { 'B' } else { 'A' };
        let typo = with(format!("{other}{}", &own[1..]));
        assert!(
            typo.contains(&format!("share {number} does not belong to the others")),
            "{typo}"
        );
        assert!(
            with(format!("!{}", &own[1..])).contains(&format!("share {number} of 5 is neither"))
        );
        assert!(
            with(own[4..].to_owned())
                .contains(&format!("share {number} of 5 does not have the length"))
        );
        assert!(with(A.repeat(8)).contains("encrypted with PGP"));
        assert!(with(encode(own)).contains("in base64 twice"));
    }
    let four = [&shares[..3], &[A.to_owned()]].concat();
    assert!(
        judge(&four)
            .unwrap()
            .contains("the 4 unseal shares do not belong together")
    );
}

proptest! {
    #[test]
    fn any_keys_are_read_or_refused(
        parts in prop::collection::vec(prop_oneof!["@[ABOT]", "[\\]\\[{}\":=,# \n-]{1,3}", "Key|token|unseal_keys", "\\PC{1,3}"], 0..24),
        noise in prop::collection::vec(any::<u8>(), 0..4),
    ) {
        match Keys::read(&[&noise, fill(&parts.concat()).as_bytes()].concat()[..]) {
            Ok(keys) => {
                prop_assert!(!keys.find_bad_share(2).unwrap_or_default().contains(&A[..8]));
            }
            Err(error) => prop_assert!(!error.contains(&A[..8])),
        }
    }
}
