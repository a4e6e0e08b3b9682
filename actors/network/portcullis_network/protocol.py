"""The fields of the Open Inference Protocol v2 that the server uses. They are built at import, so nothing needs protoc."""

from typing import Any

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

SERVICE = "inference.GRPCInferenceService"
FIELDS = {
    "Empty": {},
    "Ready": {1: "bool ready"},
    "ModelRequest": {1: "string name", 2: "string version"},
    "ServerMetadata": {1: "string name", 2: "string version"},
    "Contents": {4: "repeated uint32 uint_contents", 6: "repeated float fp32_contents"},
    "Tensor": {1: "string name", 2: "string datatype", 3: "repeated int64 shape", 5: "Contents contents"},
    "RequestedOutput": {1: "string name"},
    "ModelMetadata": {
        1: "string name",
        2: "repeated string versions",
        3: "string platform",
        4: "repeated Tensor inputs",
        5: "repeated Tensor outputs",
    },
    "InferRequest": {
        1: "string model_name",
        2: "string model_version",
        3: "string id",
        5: "repeated Tensor inputs",
        6: "repeated RequestedOutput outputs",
        7: "repeated bytes raw_input_contents",
    },
    "InferResponse": {
        1: "string model_name",
        2: "string model_version",
        3: "string id",
        5: "repeated Tensor outputs",
        6: "repeated bytes raw_output_contents",
    },
}


def message_classes() -> dict[str, Any]:
    file = descriptor_pb2.FileDescriptorProto(name="inference.proto", syntax="proto3")
    for name, fields in FIELDS.items():
        message = file.message_type.add(name=name)
        for number, declaration in fields.items():
            *repeated, kind, field = declaration.split()
            typed = {"type": "TYPE_MESSAGE", "type_name": kind} if kind in FIELDS else {"type": f"TYPE_{kind.upper()}"}
            message.field.add(name=field, number=number, label="LABEL_REPEATED" if repeated else "LABEL_OPTIONAL", **typed)
    return dict(message_factory.GetMessages([file], descriptor_pool.DescriptorPool()))


MESSAGES = message_classes()
