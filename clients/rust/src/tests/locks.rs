//! When a lock counts as lost, and when it is released.

use std::time::Duration;

use super::fake::*;
use crate::proto::{ErrorCode, Request, operation::Kind, put::Condition, request};
use crate::{Client, Code, Lock, LockOptions};

fn lock(client: &Client, ttl: Duration) -> tokio::task::JoinHandle<crate::Result<Lock>> {
    spawn(client, |db| async move { db.lock("l", LockOptions::default().ttl(ttl)).await })
}

fn condition(request: Request) -> Condition {
    let Some(request::Body::Operation(operation)) = request.body else { panic!("not an operation: {request:?}") };
    let Some(Kind::Put(put)) = operation.kind else { panic!("not a put") };
    put.condition.unwrap()
}

fn is_release(request: &Request) -> bool {
    matches!(&request.body, Some(request::Body::Transaction(sent)) if matches!(sent.success[0].kind, Some(Kind::Delete(_))))
}

const LONG: Duration = Duration::from_secs(3600);
const SHORT: Duration = Duration::from_secs(3);

#[tokio::test]
async fn dropping_a_lock_releases_it() {
    let (_node, db, mut peer) = start().await;
    let call = lock(&db, LONG);
    assert_eq!(condition(peer.answer(found("", 9)).await), Condition::IfExists(false));
    assert_eq!(call.await.unwrap().unwrap().token(), 9);
    assert!(is_release(&peer.request().await));
}

#[tokio::test]
async fn releases_after_acquiring_was_cancelled_or_ended_in_doubt() {
    let (_node, db, mut peer) = start().await;
    let call = lock(&db, LONG);
    peer.request().await;
    call.abort();
    assert!(matches!(peer.request().await.body, Some(request::Body::Cancel(_))));
    assert!(is_release(&peer.answer(committed(true)).await));

    let call = lock(&db, LONG);
    peer.answer(doubt(ErrorCode::NoSession, false)).await;
    assert_eq!(outcome(call.await.unwrap()), (Code::NoSession, true));
    assert!(is_release(&peer.request().await));
}

#[tokio::test]
async fn renews_first_if_acquiring_was_slow_and_is_lost_when_no_renewal_is_answered() {
    let (_node, db, mut peer) = start().await;
    let mut call = lock(&db, SHORT);
    let id = peer.request().await.id;
    // The delay is what is tested; a longer one gives the same result.
    tokio::time::sleep(SHORT / 3 + Duration::from_millis(1)).await;
    peer.send(id, found("", 9)).await;
    let mut renewals = 0;
    let lock = loop {
        tokio::select! {
            biased;
            lock = &mut call => break lock.unwrap().unwrap(),
            renewal = peer.request() => {
                peer.send(renewal.id, found("", 10)).await;
                assert!(matches!(condition(renewal), Condition::IfValue(_)));
                renewals += 1;
            }
        }
    };
    assert!(renewals > 0 && lock.token() == 9);
    soon(lock.lost()).await;
    assert!(!lock.is_held());
    assert_eq!(outcome(db.fenced_transaction(&lock, |_| async { Ok(()) }).await), (Code::LockLost, false));
}

#[tokio::test]
async fn closing_the_client_loses_the_lock() {
    let (_node, db, mut peer) = start().await;
    let call = lock(&db, LONG);
    peer.answer(found("", 9)).await;
    let lock = call.await.unwrap().unwrap();
    assert!(lock.is_held());
    soon(async { tokio::join!(lock.lost(), db.close()) }).await;
    assert!(!lock.is_held());
}
