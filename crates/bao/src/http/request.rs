//! Sends one request and reads its response.

use std::time::{Duration, Instant};

use bytes::Bytes;
use reqwest::header::{CONTENT_TYPE, HeaderValue, RETRY_AFTER};
use reqwest::{RequestBuilder, Response, StatusCode};
use secrecy::{ExposeSecret, SecretString};
use serde::Serialize;
use serde::de::DeserializeOwned;
use zeroize::Zeroize;

use super::body::{self, Enveloped};
use super::error::Call;
use super::forward;
use crate::Result;

/// The words of a server whose quota refuses a call. Source: `rateLimitQuotaWrapping` of OpenBao.
pub(super) const OVER_QUOTA: &str = "rate limit quota exceeded";
/// The longest time that one call waits for a quota, and the first pause without `Retry-After`.
const QUOTA_LIMIT: Duration = Duration::from_mins(2);
const QUOTA_PAUSE: Duration = Duration::from_millis(250);

/// A request that is not sent yet.
#[derive(Debug)]
pub(super) struct Request {
    /// Describes the call in errors.
    pub call: Call,
    /// The request itself.
    pub builder: RequestBuilder,
}

impl Request {
    /// Replaces the deadline.
    pub fn within(mut self, deadline: Duration) -> Self {
        self.call.deadline = deadline;
        self
    }

    /// Registers the secret in the request, which no error may repeat.
    pub fn carrying(mut self, secret: &SecretString) -> Self {
        self.call.secret = Some(secret.clone());
        self
    }

    /// Adds the token as a header that is never logged, without the line end that a file gives it.
    pub fn token(mut self, token: &SecretString) -> Result<Self> {
        let token = &SecretString::from(token.expose_secret().trim());
        let mut value = HeaderValue::from_str(token.expose_secret()).map_err(|_| {
            let why = "the token has characters that no header can carry";
            self.call.malformed(why)
        })?;
        value.set_sensitive(true);
        self.builder = self.builder.header("X-Vault-Token", value);
        Ok(self.carrying(token))
    }

    /// Adds a query to the URL.
    pub fn query(mut self, query: &[(&str, &str)]) -> Self {
        self.builder = self.builder.query(query);
        self
    }

    /// Sets a JSON body in memory that is wiped after the request.
    pub fn json(self, value: &impl Serialize) -> Result<Self> {
        let body = body::wiped(value).map_err(|error| self.call.malformed(error.to_string()))?;
        Ok(self.json_text(body))
    }

    /// Sets a body that is JSON already.
    pub fn json_text(mut self, body: bytes::Bytes) -> Self {
        let builder = self.builder.header(CONTENT_TYPE, "application/json");
        self.builder = builder.body(body);
        self
    }

    /// Sends the request without a deadline, and does not read the body of the response.
    ///
    /// Every call uses this function, so that a failed port-forward is never taken for a response
    /// of the server.
    pub async fn start(self) -> Result<Response> {
        let answered = self.builder.send().await;
        let response = answered.map_err(|error| self.call.transport(&error))?;
        forward::judge(&self.call, response).await
    }

    /// Starts the request, and again after each 429. Returns the response and when it was asked for.
    ///
    /// A quota refuses a call before anything handles it, so each may be repeated. After the 429 of
    /// a proxy only a read is. That of a standby to `sys/health` is an error without a wait.
    pub async fn start_within_quota(self) -> Result<(Response, Instant)> {
        let (mut waited, mut pause) = (Duration::ZERO, QUOTA_PAUSE);
        let is_read = self.call.name.starts_with("GET ") && self.call.name != "GET sys/health";
        loop {
            let (call, started) = (self.call.clone(), Instant::now());
            let Some(builder) = self.builder.try_clone() else {
                return Ok((call.limit(self.start()).await??, started));
            };
            let response = self.call.limit(Self { call, builder }.start()).await??;
            if response.status() != StatusCode::TOO_MANY_REQUESTS {
                return Ok((response, started));
            }
            // The server rounds its seconds down.
            let asked = response.headers().get(RETRY_AFTER);
            let asked = asked.and_then(|it| it.to_str().ok()?.parse::<u32>().ok());
            let wait = asked.map_or(pause, |it| Duration::from_secs(u64::from(it) + 1));
            let answer = Answer::read(self.call.clone(), response);
            let mut errors = body::errors(&self.call.limit(answer).await??.body);
            if !is_read && !errors.iter().any(|it| it.contains(OVER_QUOTA)) {
                return Err(self.call.status(429, errors));
            }
            waited += wait;
            if waited > QUOTA_LIMIT {
                let hint =
                    "it lasts over two minutes: raise the quota (`bao list sys/quotas/rate-limit`)";
                errors.push(hint.to_owned());
                return Err(self.call.status(429, errors));
            }
            tokio::time::sleep(wait).await;
            pause = (2 * pause).min(16 * QUOTA_PAUSE);
        }
    }

    /// Sends the request and reads the response, which may have an error status other than 429.
    pub async fn answer(mut self) -> Result<Answer> {
        let call = self.call.clone();
        self.builder = self.builder.timeout(call.deadline);
        Answer::read(call, self.start_within_quota().await?.0).await
    }

    /// Sends the request and reads the response of a successful call.
    pub async fn send(self) -> Result<Answer> {
        self.answer().await?.accepted()
    }

    /// Sends the request like [`send`](Self::send); returns `None` for 404.
    pub async fn find(self) -> Result<Option<Answer>> {
        let answer = self.answer().await?;
        if answer.status == StatusCode::NOT_FOUND {
            return Ok(None);
        }
        answer.accepted().map(Some)
    }
}

/// A response that is read to its end. Its memory is wiped, unless it has another owner.
pub(super) struct Answer {
    /// Describes the call in errors.
    pub call: Call,
    /// The HTTP status.
    pub status: StatusCode,
    /// The body.
    pub body: Bytes,
}

impl Answer {
    /// Reads the body of a response; fails for a redirect.
    pub async fn read(call: Call, response: Response) -> Result<Self> {
        let status = response.status();
        let body = response.bytes().await;
        let body = body.map_err(|error| call.transport(&error))?;
        if status.is_redirection() {
            return Err(call.redirected());
        }
        Ok(Self { call, status, body })
    }

    /// Returns an error for every status except success.
    pub fn accepted(self) -> Result<Self> {
        if self.status.is_success() {
            return Ok(self);
        }
        let errors = body::errors(&self.body);
        Err(self.call.status(self.status.as_u16(), errors))
    }

    /// Parses the body.
    pub fn parse<T: DeserializeOwned>(&self) -> Result<T> {
        body::parse(&self.body).map_err(|why| self.call.malformed(why))
    }

    /// Parses the `data` of the body.
    pub fn data<T: DeserializeOwned>(&self) -> Result<T> {
        self.parse::<Enveloped<T>>().map(|enveloped| enveloped.data)
    }
}

impl Drop for Answer {
    fn drop(&mut self) {
        if let Ok(mut owned) = std::mem::take(&mut self.body).try_into_mut() {
            owned.as_mut().zeroize();
        }
    }
}
