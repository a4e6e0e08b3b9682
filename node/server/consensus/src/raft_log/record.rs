//! The encoding of an entry's payload within a Raft log record.
//!
//! ```text
//! u8   format        1
//! u16  group         big-endian
//! u8   kind          0 blank, 1 commands, 2 membership
//! u32  length        big-endian, size of the body
//! ..   body
//! ```
//! The enclosing record (type, log id and checksum) is defined in `segment`. The same `kind` and `body` are sent
//! between nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use bytes::{Buf, BufMut, Bytes};
use openraft::EntryPayload;

use crate::raft_log::types::{GROUP, GroupId, LogId, Member, Membership, Payload, Proposal, log_id};
use crate::storage::encoding::{ensure_consumed, get_bytes, invalid, truncated_field};

/// Version of this layout.
pub(crate) const RECORD_FORMAT: u8 = 1;

const BLANK: u8 = 0;
const COMMANDS: u8 = 1;
const MEMBERSHIP: u8 = 2;

/// An entry's encoded payload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) group: GroupId,
    pub(crate) kind: u8,
    pub(crate) body: Bytes,
}

impl Record {
    pub(crate) fn from_payload(payload: &Payload) -> Self {
        let (kind, body) = match payload {
            EntryPayload::Blank => (BLANK, Bytes::new()),
            EntryPayload::Normal(Proposal(bytes)) => (COMMANDS, bytes.clone()),
            EntryPayload::Membership(membership) => {
                let mut body = Vec::new();
                put_membership(&mut body, membership);
                (MEMBERSHIP, Bytes::from(body))
            }
        };
        Record {
            group: GROUP,
            kind,
            body,
        }
    }

    pub(crate) fn payload(&self) -> io::Result<Payload> {
        match self.kind {
            BLANK if self.body.is_empty() => Ok(EntryPayload::Blank),
            COMMANDS => Ok(EntryPayload::Normal(Proposal(self.body.clone()))),
            MEMBERSHIP => {
                let mut rest = self.body.clone();
                let membership = get_membership(&mut rest)?;
                ensure_consumed(&rest, "membership entry")?;
                Ok(EntryPayload::Membership(membership))
            }
            kind => Err(invalid(format!("log entry has unknown kind {kind}"))),
        }
    }

    /// Returns the body size in bytes, which counts towards cache and message limits.
    pub(crate) fn len(&self) -> usize {
        self.body.len()
    }

    pub(crate) fn encode(&self, out: &mut impl io::Write) -> io::Result<usize> {
        let length = u32::try_from(self.body.len()).map_err(|_| invalid("log entry is larger than 4 GiB"))?;
        let mut header = [0_u8; 8];
        (&mut header[..]).put_u8(RECORD_FORMAT);
        (&mut header[1..]).put_u16(self.group);
        (&mut header[3..]).put_u8(self.kind);
        (&mut header[4..]).put_u32(length);
        out.write_all(&header)?;
        out.write_all(&self.body)?;
        Ok(header.len() + self.body.len())
    }

    pub(crate) fn decode(input: &mut impl io::Read) -> io::Result<Self> {
        let mut header = [0_u8; 8];
        input.read_exact(&mut header)?;
        let mut fields = &header[..];
        let format = fields.get_u8();
        if format != RECORD_FORMAT {
            return Err(invalid(format!(
                "log record has format {format}, but this binary supports {RECORD_FORMAT}"
            )));
        }
        let group = fields.get_u16();
        if group != GROUP {
            return Err(invalid(format!(
                "log record belongs to group {group}, this log to {GROUP}"
            )));
        }
        let kind = fields.get_u8();
        let length = fields.get_u32() as usize;
        let mut body = Vec::new();
        io::Read::read_to_end(&mut io::Read::take(input, length as u64), &mut body)?;
        if body.len() != length {
            // Use `UnexpectedEof`, so that a truncated tail can be distinguished from other damage.
            return Err(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                "log record ends inside its body",
            ));
        }
        Ok(Record {
            group,
            kind,
            body: Bytes::from(body),
        })
    }
}

pub(crate) fn put_log_id(out: &mut impl BufMut, id: Option<&LogId>) {
    match id {
        None => out.put_u8(0),
        Some(id) => {
            out.put_u8(1);
            out.put_u64(id.leader_id.term);
            out.put_u64(id.leader_id.node_id);
            out.put_u64(id.index);
        }
    }
}

pub(crate) fn get_log_id(input: &mut impl Buf) -> io::Result<Option<LogId>> {
    match input.try_get_u8().map_err(truncated_field)? {
        0 => Ok(None),
        1 => {
            let term = input.try_get_u64().map_err(truncated_field)?;
            let node = input.try_get_u64().map_err(truncated_field)?;
            let index = input.try_get_u64().map_err(truncated_field)?;
            Ok(Some(log_id(term, node, index)))
        }
        other => Err(invalid(format!("log id has presence byte {other}"))),
    }
}

pub(crate) fn put_membership(out: &mut impl BufMut, membership: &Membership) {
    let configs = membership.get_joint_config();
    out.put_u32(configs.len() as u32);
    for config in configs {
        out.put_u32(config.len() as u32);
        for id in config {
            out.put_u64(*id);
        }
    }
    let nodes: Vec<_> = membership.nodes().collect();
    out.put_u32(nodes.len() as u32);
    for (id, member) in nodes {
        out.put_u64(*id);
        out.put_u32(member.address.len() as u32);
        out.put_slice(member.address.as_bytes());
    }
}

pub(crate) fn get_membership(input: &mut Bytes) -> io::Result<Membership> {
    let mut configs = Vec::new();
    for _ in 0..input.try_get_u32().map_err(truncated_field)? {
        let mut config = BTreeSet::new();
        for _ in 0..input.try_get_u32().map_err(truncated_field)? {
            config.insert(input.try_get_u64().map_err(truncated_field)?);
        }
        configs.push(config);
    }
    let mut nodes = BTreeMap::new();
    for _ in 0..input.try_get_u32().map_err(truncated_field)? {
        let id = input.try_get_u64().map_err(truncated_field)?;
        let address = get_bytes(input)?;
        let address =
            String::from_utf8(address.to_vec()).map_err(|_| invalid(format!("address of node {id} is not UTF-8")))?;
        nodes.insert(id, Member { address });
    }
    if configs.is_empty() && nodes.is_empty() {
        return Ok(Membership::default());
    }
    Membership::new(configs, nodes).map_err(|error| invalid(format!("membership: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bytes_of(payload: &Payload) -> Vec<u8> {
        let mut out = Vec::new();
        Record::from_payload(payload).encode(&mut out).unwrap();
        out
    }

    #[test]
    fn record_encoding_is_stable() {
        assert_eq!(hex::encode(bytes_of(&EntryPayload::Blank)), "0100000000000000");
        let commands = EntryPayload::Normal(Proposal(Bytes::from_static(b"abc")));
        assert_eq!(hex::encode(bytes_of(&commands)), "0100000100000003616263");
        let nodes = BTreeMap::from([(7, Member::new("h:1")), (9, Member::new("h:2"))]);
        let membership = Membership::new(vec![BTreeSet::from([7])], nodes).unwrap();
        assert_eq!(
            hex::encode(bytes_of(&EntryPayload::Membership(membership))),
            "0100000200000032\
             00000001000000010000000000000007\
             00000002\
             000000000000000700000003683a31\
             000000000000000900000003683a32"
        );
    }

    #[test]
    fn every_payload_round_trips() {
        let nodes = BTreeMap::from([(1, Member::new("a:1")), (2, Member::new("b:2"))]);
        let membership = Membership::new(vec![BTreeSet::from([1]), BTreeSet::from([1, 2])], nodes).unwrap();
        for payload in [
            EntryPayload::Blank,
            EntryPayload::Normal(Proposal(Bytes::from(vec![5; 100_000]))),
            EntryPayload::Membership(membership),
        ] {
            let bytes = bytes_of(&payload);
            let decoded = Record::decode(&mut &bytes[..]).unwrap();
            assert_eq!(decoded.payload().unwrap(), payload);
        }
    }

    #[test]
    fn unknown_format_or_group_is_rejected() {
        let mut bytes = bytes_of(&EntryPayload::Blank);
        bytes[0] = 9;
        let error = Record::decode(&mut &bytes[..]).unwrap_err().to_string();
        assert!(error.contains("format 9"), "{error}");
        let mut bytes = bytes_of(&EntryPayload::Blank);
        bytes[2] = 3;
        let error = Record::decode(&mut &bytes[..]).unwrap_err().to_string();
        assert!(error.contains("group 3"), "{error}");
    }

    #[test]
    fn truncated_record_reports_unexpected_eof() {
        let bytes = bytes_of(&EntryPayload::Normal(Proposal(Bytes::from_static(b"abc"))));
        for cut in 0..bytes.len() {
            let error = Record::decode(&mut &bytes[..cut]).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof, "cut at {cut}");
        }
    }
}
