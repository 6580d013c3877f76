//! Estimates the memory of a decoded protobuf message without decoding it.

use prost::{Message, encoding::decode_varint};
use prost_types::{
    DescriptorProto, FieldDescriptorProto, FileDescriptorSet,
    field_descriptor_proto::{Label, Type},
};
use std::collections::{BTreeMap, HashMap};

/// The size of a string, list or map without its content, and of a number.
const HEADER_BYTES: usize = 24;
const NUMBER_BYTES: usize = 8;

/// The allocator's share of each element of a list or map.
const ELEMENT_BYTES: usize = 24;

/// A server answers the lists of a request item by item, often with a sentence.
const ANSWER_BYTES: usize = 400;

/// A new list or map has room for more than one element.
const SPARE_ELEMENTS: usize = 1;
const SPARE_ENTRIES: usize = 8;

/// The decoder refuses deeper messages too.
const DEPTH_MAX: usize = 100;

/// The messages of the protocol, and the request of each call.
#[derive(Default)]
pub(super) struct Schema {
    messages: Vec<BTreeMap<u64, Field>>,
    requests: HashMap<String, usize>,
}

/// What a field takes beyond its place in its message.
struct Field {
    /// The index of its type, if that is a message.
    message: Option<usize>,
    is_packed: bool,
    /// The memory of each element, and of the spare room. Both are 0 unless it is repeated.
    element: usize,
    spare: usize,
}

/// Messages with their indices, by full name.
type Types<'a> = HashMap<String, (usize, &'a DescriptorProto)>;

impl Schema {
    pub(super) fn new(descriptors: &[u8]) -> Result<Self, prost::DecodeError> {
        let files = FileDescriptorSet::decode(descriptors)?.file;
        let mut types = Types::new();
        files.iter().for_each(|file| add_types(&mut types, &format!(".{}", file.package()), &file.message_type));
        let mut schema = Self::default();
        schema.messages.resize_with(types.len(), BTreeMap::new);
        for (index, message) in types.values() {
            let field =
                |field: &FieldDescriptorProto| (field.number().unsigned_abs().into(), Field::new(field, &types));
            schema.messages[*index] = message.field.iter().map(field).collect();
        }
        for (file, service) in files.iter().flat_map(|file| file.service.iter().map(move |one| (file, one))) {
            for method in &service.method {
                let path = format!("/{}.{}/{}", file.package(), service.name(), method.name());
                schema.requests.extend(types.get(method.input_type()).map(|(index, _)| (path, *index)));
            }
        }
        Ok(schema)
    }

    /// The memory that a request of this call needs, apart from the text in it. None: it is malformed.
    pub(super) fn memory(&self, path: &str, request: &[u8]) -> Option<usize> {
        self.requests.get(path).map_or(Some(0), |message| self.scan(*message, request, 0))
    }

    fn scan(&self, message: usize, mut bytes: &[u8], depth: usize) -> Option<usize> {
        let mut memory = 0;
        let mut previous = None;
        while !bytes.is_empty() {
            let (number, content) = next_field(&mut bytes).filter(|_| depth <= DEPTH_MAX)?;
            let Some(field) = self.messages[message].get(&number) else { continue };
            memory += field.element * if field.is_packed { content.len().max(1) } else { 1 };
            if previous.replace(number) != Some(number) {
                memory += field.spare;
            }
            if depth == 0 && field.element > 0 {
                memory += ANSWER_BYTES;
            }
            if let Some(inner) = field.message {
                memory += self.scan(inner, content, depth + 1)?;
            }
        }
        Some(memory)
    }
}

/// The next field's number and content. The content of a varint is empty. Groups don't exist in proto3.
fn next_field<'a>(bytes: &mut &'a [u8]) -> Option<(u64, &'a [u8])> {
    let key = decode_varint(bytes).ok()?;
    let length = match key & 7 {
        0 => decode_varint(bytes).map(|_| 0).ok()?,
        1 => 8,
        2 => usize::try_from(decode_varint(bytes).ok()?).ok()?,
        5 => 4,
        _ => return None,
    };
    Some((key >> 3, bytes.split_off(..length)?))
}

fn add_types<'a>(types: &mut Types<'a>, scope: &str, messages: &'a [DescriptorProto]) {
    for message in messages {
        let name = format!("{scope}.{}", message.name());
        add_types(types, &name, &message.nested_type);
        types.insert(name, (types.len(), message));
    }
}

impl Field {
    fn new(field: &FieldDescriptorProto, types: &Types<'_>) -> Self {
        let found = types.get(field.type_name());
        let message = found.map(|(index, _)| *index);
        if field.label() != Label::Repeated {
            return Self { message, is_packed: false, element: 0, spare: 0 };
        }
        let is_map = found.is_some_and(|(_, one)| one.options.as_ref().is_some_and(|options| options.map_entry()));
        let is_packed = !matches!(field.r#type(), Type::Message | Type::String | Type::Bytes);
        let size = value_size(field, types, &mut Vec::new());
        // The nodes of a map may be half empty.
        let (element, spare) = if is_map { (2 * size, SPARE_ENTRIES) } else { (size, SPARE_ELEMENTS) };
        Self { message, is_packed, element: element + ELEMENT_BYTES, spare: spare * size }
    }
}

/// The size of one value of a field's type. `outer` has the messages that contain it, so that recursion ends.
fn value_size(field: &FieldDescriptorProto, types: &Types<'_>, outer: &mut Vec<usize>) -> usize {
    let Some((index, message)) = types.get(field.type_name()).filter(|(index, _)| !outer.contains(index)) else {
        return if matches!(field.r#type(), Type::String | Type::Bytes) { HEADER_BYTES } else { NUMBER_BYTES };
    };
    outer.push(*index);
    // The fields of a `oneof` share their place.
    let mut size = 0;
    let mut shared = BTreeMap::new();
    for inner in &message.field {
        let own = if inner.label() == Label::Repeated { HEADER_BYTES } else { value_size(inner, types, outer) };
        match inner.oneof_index {
            Some(oneof) => {
                let most = shared.entry(oneof).or_insert(0);
                *most = own.max(*most);
            }
            None => size += own,
        }
    }
    outer.pop();
    size + shared.values().map(|most| most + NUMBER_BYTES).sum::<usize>()
}
