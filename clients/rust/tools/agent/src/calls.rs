//! Each operation of the agent, as calls of the driver's public API.

#![allow(clippy::unit_arg, reason = "`().into()` is the result null")]

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use envelopedb::{
    Batch, Bytes, ChangeKind, Client, Condition, Feed, Items, Lock, LockOptions, Message, Options, ReadLevel, Scan,
    Search, Transaction, Ttl,
};
use serde_json::{Value as Json, json};

use crate::collections;
use crate::wire::{Call, Failure, reply, text};

type Outcome<T = Json> = Result<T, Failure>;

/// What the runner has opened, by its name.
struct Named<T>(Mutex<HashMap<String, Arc<T>>>);

impl<T> Default for Named<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T> Named<T> {
    fn get(&self, name: &str) -> Outcome<Arc<T>> {
        self.0.lock().unwrap().get(name).cloned().ok_or(Failure::Own("UNKNOWN_NAME"))
    }

    fn set(&self, name: &str, item: T) {
        self.0.lock().unwrap().insert(name.into(), Arc::new(item));
    }

    fn remove(&self, name: &str) {
        self.0.lock().unwrap().remove(name);
    }
}

#[derive(Default)]
pub struct Agent {
    clients: Named<Client>,
    feeds: Named<tokio::sync::Mutex<Feed>>,
    observers: Named<tokio::sync::Mutex<Items<Option<Bytes>>>>,
    subscriptions: Named<tokio::sync::Mutex<Items<Message>>>,
    locks: Named<Lock>,
}

impl Agent {
    pub async fn run(&self, call: &Call) -> Outcome {
        let lock_name = call.lock.as_deref().unwrap_or_default();
        Ok(match call.op.as_str() {
            "connect" => self.clients.set(&call.client, connect(call).await?).into(),
            "feedOpen" => {
                let feed = self.client(call)?.feed_from(&call.prefix, &call.position).await?;
                let position = feed.position().into();
                self.feeds.set(&call.feed, feed.into());
                position
            }
            "feedNext" => {
                let change = next(call, self.feeds.get(&call.feed)?.lock().await.try_next()).await?;
                let (kind, value, collection) = match change.kind {
                    ChangeKind::Put(value) => ("put", text(value), None),
                    ChangeKind::Collection(name) => ("put", Json::Null, Some(name)),
                    ChangeKind::Delete => ("delete", Json::Null, None),
                    _ => ("drop", Json::Null, None),
                };
                let (key, revision, position) = (text(change.key), change.revision, change.position);
                json!({ "type": kind, "key": key, "value": value, "revision": revision, "position": position,
                    "collection": collection })
            }
            "feedClose" => self.feeds.remove(&call.feed).into(),
            "lock" | "tryLock" | "campaign" => {
                let Some(lock) = acquire(&self.client(call)?, call).await? else { return Ok(Json::Null) };
                let token = lock.token().into();
                self.locks.set(lock_name, lock);
                token
            }
            "subscribe" => {
                let (db, names) = (self.client(call)?, &call.channels);
                let messages =
                    if call.patterns { db.subscribe_patterns(names).await } else { db.subscribe(names).await };
                self.subscriptions.set(&call.subscription, messages?.into()).into()
            }
            "messageNext" => {
                match next(call, self.subscriptions.get(&call.subscription)?.lock().await.try_next()).await? {
                    Message::Published { channel, payload } => json!([text(channel), text(payload)]),
                    Message::Gap => "gap".into(),
                }
            }
            "unsubscribe" => self.subscriptions.remove(&call.subscription).into(),
            "isHeld" => self.locks.get(lock_name)?.is_held().into(),
            "awaitLost" => within(call, self.locks.get(lock_name)?.lost()).await?.into(),
            "unlock" => self.locks.get(lock_name)?.release().await?.into(),
            "observeOpen" => self.observers.set(&call.observer, self.client(call)?.observe(&call.name).into()).into(),
            "observeNext" => {
                next(call, self.observers.get(&call.observer)?.lock().await.try_next()).await?.map(text).into()
            }
            "observeClose" => self.observers.remove(&call.observer).into(),
            "transaction" => {
                let (db, callback) = (self.client(call)?, |transaction| steps(transaction, call));
                match &call.lock {
                    Some(name) => db.fenced_transaction(&*self.locks.get(name)?, callback).await?,
                    None => db.transaction(callback).await?,
                }
            }
            _ => simple(&self.client(call)?, call).await?,
        })
    }

    fn client(&self, call: &Call) -> Outcome<Client> {
        let mut db = self.clients.get(&call.client)?.with_read_level(match call.level.as_deref() {
            Some("lease") => ReadLevel::Lease,
            Some("stale") => {
                let max_age = Duration::from_millis(call.max_age_ms.unwrap_or(10_000));
                ReadLevel::Stale { max_age, min_revision: call.min_revision }
            }
            _ => ReadLevel::Linearizable,
        });
        if let Some(bucket) = &call.bucket {
            db = db.bucket(bucket);
        }
        Ok(if call.timeout_ms.is_some() { db.with_timeout(call.timeout()) } else { db })
    }
}

async fn connect(call: &Call) -> Outcome<Client> {
    let mut options = Options::default();
    if let Some(ms) = call.session_idle_ms {
        options = options.session_idle(Duration::from_millis(ms));
    }
    if call.timeout_ms.is_some() {
        options = options.timeout(call.timeout());
    }
    Ok(Client::connect_with(&call.url, options).await?.with_timeout(Duration::from_secs(30)))
}

async fn within<T>(call: &Call, wait: impl Future<Output = T>) -> Outcome<T> {
    tokio::time::timeout(call.timeout(), wait).await.map_err(|_| Failure::Own("TIMEOUT"))
}

async fn next<T>(call: &Call, item: impl Future<Output = envelopedb::Result<Option<T>>>) -> Outcome<T> {
    within(call, item).await??.ok_or(Failure::Own("CLOSED"))
}

async fn simple(db: &Client, call: &Call) -> Outcome {
    let key = &call.key;
    Ok(match call.op.as_str() {
        "close" => db.close().await.into(),
        "get" => db.get(key).await?.map(text).into(),
        "entry" => db.entry(key).await?.map(|e| json!({ "value": text(e.value), "revision": e.revision })).into(),
        "has" => db.has(key).await?.into(),
        "length" => db.get(key).await?.map(|value| value.len()).into(),
        "getMany" => db.get_many(&call.keys).await?.into_iter().map(|value| value.map(text)).collect(),
        "put" => match call.ttl() {
            Some(ttl) => db.put_with_ttl(key, call.value(), ttl).await?.into(),
            None => db.put(key, call.value()).await?.into(),
        },
        "putIf" => {
            let condition = match (call.if_revision, &call.if_value, call.if_exists) {
                (Some(revision), ..) => Condition::Revision(revision),
                (_, Some(value), _) => Condition::Value(&value.0),
                (.., Some(true)) => Condition::Exists,
                _ => Condition::Missing,
            };
            db.put_if(key, call.value(), condition, call.ttl()).await?.is_some().into()
        }
        "delete" => db.delete(key).await?.into(),
        "increment" => db.increment(key, integer(call.by.as_bytes())?).await?.to_string().into(),
        "expire" => db.expire(key, call.ttl().unwrap_or_default()).await?.into(),
        "persist" => db.persist(key).await?.into(),
        "ttl" => match db.ttl(key).await? {
            Some(Ttl::Remaining(time)) => json!(time.as_millis()),
            Some(Ttl::Forever) => json!(-1),
            None => Json::Null,
        },
        "jsonGet" => db.json_get::<Json>(key, &call.path).await?.map(|part| json!({ "json": part })).into(),
        "jsonSet" => db.json_set(key, &call.path, &call.json).await?.into(),
        "jsonDelete" => db.json_delete(key, &call.path).await?.into(),
        "vectorAdd" => match &call.attributes {
            Some(attributes) => db.vector_add_with(key, &call.element, &call.vector, attributes).await?.into(),
            None => db.vector_add(key, &call.element, &call.vector).await?.into(),
        },
        "vectorRemove" => db.vector_remove(key, &call.element).await?.into(),
        "vectorSearch" => search(db, call).await?,
        "command" => reply(db.command(&call.words).await?),
        "collection" => collections::on_client(db, call).await?,
        "scan" => scan(db, call).await?,
        "batch" => db.batch(batch(call)).await?.into(),
        "publish" => db.publish(&call.name, call.value()).await?.into(),
        "leader" => db.leader(&call.name).await?.map(text).into(),
        _ => return Err(Failure::Own("UNKNOWN_OP")),
    })
}

fn integer(digits: &[u8]) -> Outcome<i64> {
    String::from_utf8_lossy(digits).parse().map_err(|_| Failure::Own("INVALID"))
}

async fn search(db: &Client, call: &Call) -> Outcome {
    let mut search = call.index.as_deref().map_or_else(|| Search::set(&call.key), Search::index).filter(&call.filter);
    if let Some(count) = call.count {
        search = search.count(count);
    }
    let hits = db.vector_search(if call.exact { search.exact() } else { search }, &call.vector).await?;
    Ok(hits
        .into_iter()
        .map(|hit| json!({ "name": text(hit.name), "score": hit.score, "value": text(hit.value) }))
        .collect())
}

async fn scan(db: &Client, call: &Call) -> Outcome {
    let mut scan = Scan::prefix(&call.prefix).start(&call.start);
    if let Some(end) = &call.end {
        scan = scan.end(end);
    }
    if let Some(limit) = call.limit {
        scan = scan.limit(limit);
    }
    if call.reverse {
        scan = scan.reverse();
    }
    if call.keys_only {
        take(db.scan_keys(scan), call, text).await
    } else {
        take(db.scan(scan), call, |(key, value)| json!([text(key), value.map(text)])).await
    }
}

async fn take<T>(mut items: Items<T>, call: &Call, convert: fn(T) -> Json) -> Outcome {
    let mut taken = Vec::new();
    while Some(taken.len()) != call.take
        && let Some(item) = items.try_next().await?
    {
        taken.push(convert(item));
    }
    Ok(taken.into())
}

/// `Batch::bucket` holds for all later steps, so those in the client's bucket come first. The order in a bucket stays.
fn batch(call: &Call) -> Batch {
    let mut steps: Vec<_> =
        call.checks.iter().map(|c| (c, true)).chain(call.writes.iter().map(|w| (w, false))).collect();
    steps.sort_by_key(|(step, _)| step.bucket.is_some());
    steps.into_iter().fold(Batch::new(), |mut batch, (step, is_check)| {
        if let Some(bucket) = &step.bucket {
            batch = batch.bucket(bucket);
        }
        match (is_check, step.revision, &step.value, step.ttl()) {
            (true, Some(revision), ..) => batch.check_revision(&step.key, revision),
            (true, ..) => batch.check_value(&step.key, step.value()),
            (false, _, None, _) => batch.delete(&step.key),
            (false, .., Some(ttl)) => batch.put_with_ttl(&step.key, step.value(), ttl),
            (false, ..) => batch.put(&step.key, step.value()),
        }
    })
}

async fn steps(transaction: Transaction, call: &Call) -> Outcome {
    let mut reads = Vec::new();
    for step in &call.steps {
        let view = step.bucket.as_ref().map_or_else(|| transaction.clone(), |bucket| transaction.bucket(bucket));
        match step.op.as_str() {
            "get" => reads.push(Json::from(view.get(&step.key).await?.map(text))),
            "collection" => {
                let reply = collections::in_transaction(&view, step).await?;
                reads.extend(step.is_read.then_some(reply))
            }
            "put" => view.put(&step.key, step.value()),
            "delete" => view.delete(&step.key),
            "add" => {
                let old = view.get(&step.key).await?.map_or(Ok(0), |digits| integer(&digits))?;
                view.put(&step.key, (old + integer(step.by.as_bytes())?).to_string());
            }
            _ => return Err(Failure::Own("CALLBACK")),
        }
    }
    Ok(reads.into())
}

async fn acquire(db: &Client, call: &Call) -> envelopedb::Result<Option<Lock>> {
    let mut options = LockOptions::default().wait(call.timeout());
    if let Some(ttl) = call.ttl() {
        options = options.ttl(ttl);
    }
    match call.op.as_str() {
        "tryLock" => db.try_lock(&call.name, options).await,
        "lock" => db.lock(&call.name, options).await.map(Some),
        _ => db.campaign(&call.name, call.value(), options).await.map(Some),
    }
}
