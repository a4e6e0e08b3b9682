//! The encoding of a Raft entry's commands: a `u16` count, then each command's `u32` length and canonical bytes.
//! Integers are big-endian.

use std::io;

use bytes::{Buf, BufMut, Bytes};
use portcullis_domain::codec::{self, Canonical, CodecError};
use portcullis_domain::command::{Command, CommandBody};
use portcullis_domain::id::Timestamp;

use crate::raft_log::types::Proposal;
use crate::storage::encoding::{ensure_consumed, get_bytes, invalid, truncated_field};

pub(crate) const MAX_ENTRY_COMMANDS: usize = 64;
/// An entry is full once it reaches this size.
pub(crate) const TARGET_ENTRY_BYTES: usize = 1 << 20;
/// Keeps an entry below the message size limit, even if it also holds other commands.
pub(crate) const MAX_COMMAND_BYTES: usize = 4 << 20;

/// A command encoded as it will appear in the log, except for the timestamp, which the leader sets.
#[derive(Debug, Clone)]
pub(crate) struct EncodedCommand {
    pub(crate) bytes: Bytes,
    /// Whether the ledger deduplicates this command, which makes it safe to retry. Cluster commands are not
    /// deduplicated. They are compare-and-set operations, so a retry is refused even if the first attempt succeeded.
    pub(crate) idempotent: bool,
    /// Whether a client sent this command. Only such commands may be delayed to fill a batch. An actor's commands are
    /// latency-sensitive, because it issues each one only after the previous one is applied.
    pub(crate) from_client: bool,
}

impl EncodedCommand {
    /// Encodes commands into one shared buffer.
    pub(crate) fn encode_all(commands: &[Command]) -> Vec<Self> {
        // 512 bytes fits most commands, and growing the buffer costs more than encoding.
        let mut out = Vec::with_capacity(commands.len() * 512);
        let ends: Vec<usize> = commands
            .iter()
            .map(|command| {
                command.put(&mut out);
                out.len()
            })
            .collect();
        let bytes = Bytes::from(out);
        let mut start = 0;
        let encode = |(command, end): (&Command, usize)| Self {
            bytes: bytes.slice(std::mem::replace(&mut start, end)..end),
            idempotent: is_idempotent(command),
            from_client: is_from_client(command),
        };
        commands.iter().zip(ends).map(encode).collect()
    }

    /// Validates an encoded command received from a peer.
    pub(crate) fn validate(bytes: Bytes) -> Result<Self, CodecError> {
        let command = codec::from_bytes(&bytes)?;
        Ok(Self {
            idempotent: is_idempotent(&command),
            from_client: is_from_client(&command),
            bytes,
        })
    }
}

fn is_idempotent(command: &Command) -> bool {
    match command.body {
        CommandBody::External(_) | CommandBody::Actor(_) => true,
        CommandBody::Cluster(_) => false,
    }
}

fn is_from_client(command: &Command) -> bool {
    matches!(command.body, CommandBody::External(_))
}

/// Builds an entry's payload. The same bytes are used on disk, in the cache and on the wire.
#[derive(Debug, Default)]
pub(crate) struct EntryBuilder {
    commands: Vec<Bytes>,
    size: usize,
}

impl EntryBuilder {
    /// Adds a command. If it is too large, returns its size as the error and leaves the entry unchanged.
    pub(crate) fn push(&mut self, command: &EncodedCommand) -> Result<(), usize> {
        let size = command.bytes.len();
        if size > MAX_COMMAND_BYTES {
            return Err(size);
        }
        self.commands.push(command.bytes.clone());
        self.size += 4 + size;
        Ok(())
    }

    /// Returns whether the entry has reached its command or size limit.
    pub(crate) fn is_full(&self) -> bool {
        self.commands.len() >= MAX_ENTRY_COMMANDS || self.size >= TARGET_ENTRY_BYTES
    }

    /// Returns the entry, with every command timestamped `at`, and resets the builder.
    pub(crate) fn finish(&mut self, at: Timestamp) -> Proposal {
        // Allocate the exact size, because the log's cache retains this buffer.
        let mut out = Vec::with_capacity(2 + std::mem::take(&mut self.size));
        out.put_u16(self.commands.len() as u16);
        for command in self.commands.drain(..) {
            out.put_u32(command.len() as u32);
            let start = out.len();
            out.put_slice(&command);
            Command::set_encoded_timestamp(&mut out[start..], at);
        }
        Proposal(out.into())
    }
}

impl Proposal {
    /// Decodes the commands, in order.
    pub(crate) fn commands(&self) -> io::Result<Vec<Command>> {
        let mut rest = self.0.clone();
        let count = rest.try_get_u16().map_err(truncated_field)?;
        let mut commands = Vec::with_capacity(usize::from(count));
        for number in 0..count {
            let bytes = get_bytes(&mut rest)?;
            let command = codec::from_bytes(&bytes)
                .map_err(|error| invalid(format!("command {number} of the entry: {error}")))?;
            commands.push(command);
        }
        ensure_consumed(&rest, "entry")?;
        Ok(commands)
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::command::ClusterCommand;

    use super::*;

    fn command(version: u32) -> Command {
        Command {
            at: Timestamp(7),
            traceparent: "t".repeat(version as usize),
            body: CommandBody::Cluster(ClusterCommand::ActivateVersion { version }),
        }
    }

    #[test]
    fn commands_round_trip_with_leader_timestamp() {
        let commands: Vec<Command> = (0..3).map(command).collect();
        let mut builder = EntryBuilder::default();
        for encoded in EncodedCommand::encode_all(&commands) {
            assert!(!encoded.idempotent, "compare-and-set");
            assert_eq!(
                EncodedCommand::validate(encoded.bytes.clone()).unwrap().bytes,
                encoded.bytes
            );
            builder.push(&encoded).unwrap();
        }
        let at = Timestamp(1_000_000);
        let stamped: Vec<Command> = commands.into_iter().map(|command| Command { at, ..command }).collect();
        assert_eq!(builder.finish(at).commands().unwrap(), stamped);
        assert_eq!(builder.finish(at).commands().unwrap(), [], "finish resets the builder");
    }

    #[test]
    fn malformed_command_is_rejected() {
        assert!(EncodedCommand::validate(Bytes::from_static(b"no command")).is_err());
    }

    #[test]
    fn oversized_command_leaves_entry_unchanged() {
        let mut large = command(1);
        large.traceparent = "t".repeat(MAX_COMMAND_BYTES);
        let encoded = EncodedCommand::encode_all(&[command(1), large]);
        let mut builder = EntryBuilder::default();
        builder.push(&encoded[0]).unwrap();
        assert_eq!(builder.push(&encoded[1]), Err(encoded[1].bytes.len()));
        assert_eq!(builder.finish(Timestamp(7)).commands().unwrap(), [command(1)]);
    }
}
