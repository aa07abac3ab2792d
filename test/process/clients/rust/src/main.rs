//! redis-rs with its defaults: does its job for each line of input, and prints its count.
use redis::Commands;

/// A plain connection of redis-rs never reconnects, so each job takes a new one.
fn job(client: &redis::Client) -> redis::RedisResult<i64> {
    let mut connection = client.get_connection()?;
    assert_eq!(connection.get::<_, Option<String>>("rust:none")?, None);
    let (text,): (String,) = redis::pipe()
        .atomic()
        .set_ex("rust:text", "v", 3600)
        .ignore()
        .get("rust:text")
        .query(&mut connection)?;
    assert_eq!(text, "v");
    redis::Script::new("return redis.call('INCR', KEYS[1])")
        .key("rust:count")
        .invoke(&mut connection)
}

fn main() {
    let client = redis::Client::open(std::env::args().nth(1).unwrap()).unwrap();
    for _ in std::io::stdin().lines() {
        match job(&client) {
            Ok(count) => println!("{count}"),
            Err(error) => println!("{error}"),
        }
    }
}
