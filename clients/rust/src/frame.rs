//! Frames: a length of four bytes, big-endian, and a Protocol Buffers message of that length.

use prost::Message;
use tokio::io::{AsyncRead, AsyncReadExt};

use crate::error::io_error;
use crate::{Code, Error, Result};

/// Each side sends this before its first frame.
pub const PREAMBLE: [u8; 4] = [0xC1, 0x45, 0x44, 0x0A];
const FRAME_BYTES_MAX: usize = 32 << 20;
const READ_BYTES: usize = 32 << 10;
/// A buffer that has grown beyond this is freed once it is empty.
pub const BUFFER_BYTES_KEPT: usize = 1 << 20;

pub fn encode(message: &impl Message, output: &mut Vec<u8>) {
    let start = output.len();
    output.extend([0; 4]);
    message.encode_raw(output);
    let length = (output.len() - start - 4) as u32;
    output[start..start + 4].copy_from_slice(&length.to_be_bytes());
}

/// Collects the bytes of a connection and cuts them into messages.
#[derive(Default)]
pub struct Parser {
    buffer: Vec<u8>,
    /// The bytes before this offset have been parsed.
    parsed: usize,
    has_preamble: bool,
}

impl Parser {
    /// Waits for more bytes.
    pub async fn read(&mut self, input: &mut (impl AsyncRead + Unpin)) -> Result<()> {
        self.buffer.drain(..std::mem::take(&mut self.parsed));
        if self.buffer.is_empty() && self.buffer.capacity() > BUFFER_BYTES_KEPT {
            self.buffer = Vec::new();
        }
        self.buffer.reserve(READ_BYTES);
        match input.read_buf(&mut self.buffer).await.map_err(io_error)? {
            0 => Err(Error::lost("the node closed the connection")),
            _ => Ok(()),
        }
    }

    /// Returns the next complete message. Its fields are copies, so a value that is kept does not pin the buffer.
    pub fn next<M: Message + Default>(&mut self) -> Result<Option<M>> {
        if !self.has_preamble {
            if self.buffer.iter().zip(PREAMBLE).any(|(&found, expected)| found != expected) {
                return Err(Error::new(Code::Protocol, "the server is not EnvelopeDB, or is too old"));
            }
            if self.buffer.len() < PREAMBLE.len() {
                return Ok(None);
            }
            (self.has_preamble, self.parsed) = (true, PREAMBLE.len());
        }
        let Some((&length, rest)) = self.buffer[self.parsed..].split_first_chunk() else { return Ok(None) };
        let length = u32::from_be_bytes(length) as usize;
        if length > FRAME_BYTES_MAX {
            return Err(Error::new(Code::Protocol, format!("a frame of {length} bytes is too long")));
        }
        let Some(frame) = rest.get(..length) else { return Ok(None) };
        self.parsed += 4 + length;
        M::decode(frame).map(Some).map_err(|error| Error::new(Code::Protocol, error.to_string()))
    }
}
