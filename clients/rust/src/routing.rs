//! Finds the slot of a request's first key, and the node that leads that slot.

use crate::proto::{ShardMap, request::Body, vector_search::Source};

const SLOTS: u16 = 16_384;

/// CRC-16/XMODEM of each byte.
const CRC_TABLE: [u16; 256] = {
    let mut table = [0; 256];
    let mut step = 0;
    while step < 256 * 8 {
        let byte = step / 8;
        let crc = if step % 8 == 0 { (byte as u16) << 8 } else { table[byte] };
        table[byte] = (crc << 1) ^ if crc & 0x8000 == 0 { 0 } else { 0x1021 };
        step += 1;
    }
    table
};

pub fn slot_of_key(key: &[u8]) -> u16 {
    let tag = key.iter().position(|&byte| byte == b'{').and_then(|open| {
        let rest = &key[open + 1..];
        rest.iter().position(|&byte| byte == b'}').filter(|&length| length > 0).map(|length| &rest[..length])
    });
    tag.unwrap_or(key).iter().fold(0, |crc: u16, &byte| (crc << 8) ^ CRC_TABLE[usize::from((crc >> 8) as u8 ^ byte)])
        % SLOTS
}

pub fn slot_of(body: &Body) -> Option<u16> {
    let key = match body {
        Body::Operation(operation) => &operation.key,
        Body::Transaction(transaction) => match transaction.guards.first() {
            Some(guard) => &guard.key,
            None => &transaction.success.first()?.key,
        },
        Body::GetMany(get) => get.keys.first()?,
        Body::AwaitChange(wait) => &wait.key,
        Body::VectorSearch(search) => match &search.source {
            Some(Source::Key(key)) => key,
            _ => return None,
        },
        Body::Command(command) => command.words.get(1)?,
        _ => return None,
    };
    Some(slot_of_key(key))
}

pub fn leader_of(map: &ShardMap, slot: u16) -> Option<u32> {
    let after = map.shards.partition_point(|shard| shard.first_slot <= u32::from(slot));
    map.shards[..after].last().map(|shard| shard.leader).filter(|&leader| leader != 0)
}
