//! URLs, slots, durations and frames.

use std::time::Duration;

use crate::Code;
use crate::frame::{self, PREAMBLE, Parser};
use crate::proto::{self, Response, ShardMap, response::Body};
use crate::routing::{leader_of, slot_of_key};
use crate::time::{millis, ttl_millis};
use crate::url::{TlsFiles, Url};

#[test]
fn parses_every_part_of_a_url() {
    let url = Url::parse("envelopedb://a%40b:p%2F%ff:@x@one:1,two,[::1]:3,[::1]/b%C3%BC").unwrap();
    let addresses: Vec<_> = url.addresses.iter().map(ToString::to_string).collect();
    assert_eq!(addresses, ["one:1", "two:9001", "[::1]:3", "[::1]:9001"]);
    assert_eq!((&*url.user, url.password.as_deref(), &*url.bucket), ("a@b", Some(&b"p/\xff:@x"[..]), "bü"));
    assert_eq!(url.tls, None);

    let url = Url::parse("envelopedbs://host?ca=/a%20b@c&cert=c&key=k").unwrap();
    assert_eq!((&*url.user, url.password, &*url.bucket), ("", None, ""));
    assert_eq!(url.tls, Some(TlsFiles { ca: Some("/a b@c".into()), cert: Some("c".into()), key: Some("k".into()) }));
    assert_eq!(Url::parse("envelopedbs://host/").unwrap().tls, Some(TlsFiles::default()));
}

#[test]
fn refuses_bad_urls_without_quoting_them() {
    let hosts =
        ["", "a,", "a:", "a:0", "a:65536", "a:+1", "::1", "[::1", "[x]", "[::1]9", "a b", "a/b/c", "a/%f", "a/%ff"];
    let logins = ["u:secret%@a", "u:1/secret@a", "u:1?secret@a", "u:secret#@a", "u:secret"];
    let queries = ["a?secret=1", "a?ca", "a?ca=x&ca=y", "a?cert=x", "a?key=x"];
    let with_tls = hosts.iter().chain(&logins).chain(&queries).map(|rest| format!("envelopedbs://{rest}"));
    for url in with_tls.chain(["", "a:9001", "redis://u:secret@a", "envelopedb://a?ca=x"].map(String::from)) {
        let Err(error) = Url::parse(&url) else { panic!("accepted {url}") };
        assert_eq!(error.code(), Code::Invalid);
        assert!(!format!("{error:?}").contains("secret"), "{error}");
    }
}

#[test]
fn computes_slots_as_redis_cluster_does() {
    for (key, slot) in [("123456789", 12_739), ("foo", 12_182), ("", 0), ("a{foo}{b}", 12_182), ("}{foo}", 12_182)] {
        assert_eq!(slot_of_key(key.as_bytes()), slot, "{key}");
    }
    assert_ne!(slot_of_key(b"{}{foo}"), slot_of_key(b"foo"));
    assert_ne!(slot_of_key(b"{}a"), slot_of_key(b"{}b"));
    assert_eq!(slot_of_key(b"x{{a}}"), slot_of_key(b"{a"));
}

#[test]
fn finds_the_leader_of_a_slot() {
    let shards = [(0, 3), (100, 0), (200, 1)].map(|(first_slot, leader)| proto::Shard { first_slot, leader });
    let map = ShardMap { shards: shards.into(), ..ShardMap::default() };
    assert_eq!([0, 99, 100, 200, 16_383].map(|slot| leader_of(&map, slot)), [Some(3), Some(3), None, Some(1), Some(1)]);
    assert_eq!(leader_of(&ShardMap::default(), 0), None);
}

#[test]
fn rounds_durations_up_and_refuses_a_ttl_of_zero() {
    assert_eq!([1, 1_000_000, 1_000_001].map(|ns| ttl_millis(Duration::from_nanos(ns)).unwrap()), [1, 1, 2]);
    assert!(ttl_millis(Duration::ZERO).is_err() && ttl_millis(Duration::MAX).is_err());
    assert_eq!([Duration::from_nanos(1), Duration::MAX].map(millis), [1, u32::MAX]);
}

#[tokio::test]
async fn parses_the_complete_frames_of_any_split_and_truncation() {
    for seed in 0..500_u64 {
        let mut state = seed;
        let mut below = |limit: usize| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) as usize % limit
        };
        let (mut bytes, mut sent) = (PREAMBLE.to_vec(), Vec::new());
        for id in 0..below(8) as u32 {
            let limit = [1, 200, 100_000][below(3)];
            let value = vec![id as u8; below(limit)].into();
            let response = Response {
                id,
                body: (below(4) > 0).then(|| Body::Result(proto::Result { value, ..Default::default() })),
            };
            frame::encode(&response, &mut bytes);
            sent.push((response, bytes.len()));
        }
        let end = if seed % 2 == 0 { bytes.len() } else { below(bytes.len()) };
        let (mut parser, mut parsed, mut offset) = (Parser::default(), Vec::<Response>::new(), 0);
        while offset < end {
            let limit = [1, 1, 3, 50, 70_000][below(5)];
            let next = end.min(offset + 1 + below(limit));
            let mut piece = &bytes[offset..next];
            while !piece.is_empty() {
                parser.read(&mut piece).await.unwrap();
                parsed.extend(std::iter::from_fn(|| parser.next().unwrap()));
            }
            offset = next;
            assert_eq!(parsed.len(), sent.iter().filter(|(_, end)| *end <= offset).count(), "seed {seed}");
        }
        assert!(parsed.iter().zip(&sent).all(|(parsed, (sent, _))| parsed == sent), "seed {seed}");
        assert!(parser.read(&mut &[][..]).await.is_err());
    }
}
