//! redis-rs with its defaults: does its job for each line of input, and prints its count.
use redis::vector_sets::{VSimOptions, VectorAddInput::Fp32, VectorSimilaritySearchInput::Element};
use redis::Commands;

fn use_vectors(connection: &mut redis::Connection) -> redis::RedisResult<()> {
    let key = "rust:vectors";
    let () = connection.del(key)?;
    assert!(connection.vadd::<_, _, bool>(key, Fp32(&[1.0, 0.0]), "a")?);
    assert!(connection.vadd::<_, _, bool>(key, Fp32(&[0.0, 2.0]), "b")?);
    let options = VSimOptions::default().set_with_scores(true);
    let hits: Vec<(String, f64)> = connection.vsim_options(key, Element("a"), &options)?;
    assert_eq!(hits, [("a".into(), 1.0), ("b".into(), 0.5)]);
    assert_eq!(connection.vemb::<_, _, Vec<f32>>(key, "b")?, [0.0, 2.0]);
    assert!(connection.vrem::<_, _, bool>(key, "a")?);
    let info = redis::TypedCommands::vinfo(connection, key)?.unwrap();
    assert_eq!(info["size"], redis::Value::Int(1));
    Ok(())
}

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
    use_vectors(&mut connection)?;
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
