//! Prints `src/proto.rs`, given the schema's descriptor set on standard input. The crate's README has the command.

use std::error::Error;
use std::io::{Read, stdin};

use prost::Message;
use prost_build::{Config, Module};
use prost_types::FileDescriptorSet;

fn main() -> Result<(), Box<dyn Error>> {
    let mut input = Vec::new();
    stdin().read_to_end(&mut input)?;
    let files = FileDescriptorSet::decode(input.as_slice())?.file;
    let requests = files.into_iter().map(|file| (Module::from_protobuf_package_name(file.package()), file));
    for code in Config::new().bytes(["."]).disable_comments(["."]).generate(requests.collect())?.values() {
        print!("{code}");
    }
    Ok(())
}
