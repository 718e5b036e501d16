"""Stands between the sink and the emulator's Storage Write API, and adds what only the real service does.

It runs in the emulator's environment, which has gRPC and Google's own messages. Arguments: port, target, and the
faults of the first appends. It prints each fault. A row with the text `refuse me` gets a row error. The fault `decode`
prints the rows as JSON in place of appending them, and `nulls` the columns that take no default.
After `discard`, all rows are acknowledged and dropped. With `held`, the rows are appended and the answer never comes.
"""

import json
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import grpc
from google.cloud.bigquery_storage_v1 import types
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

SERVICE = "google.cloud.bigquery.storage.v1.BigQueryWrite"
port, target, *faults = sys.argv[1:]
OPTIONS = [("grpc.max_receive_message_length", 10_000_000), ("grpc.enable_http_proxy", 0)]
channel = grpc.insecure_channel(target, OPTIONS)


def check_headers(context, field, resource):
    headers = dict(context.invocation_metadata())
    routed = headers["x-goog-request-params"] == f"{field}={resource.replace('/', '%2F')}"
    if headers["authorization"] != "Bearer dummy-token" or not routed:
        context.abort(grpc.StatusCode.PERMISSION_DENIED, "wrong headers")


def create(request, context):
    check_headers(context, "parent", types.CreateWriteStreamRequest.deserialize(request).parent)
    return channel.unary_unary(f"/{SERVICE}/CreateWriteStream")(request)


def decode(schema, rows):
    file = descriptor_pb2.FileDescriptorProto(name="row.proto", message_type=[schema.proto_descriptor])
    [message] = message_factory.GetMessages([file], descriptor_pool.DescriptorPool()).values()
    return [json_format.MessageToDict(message.FromString(row)) for row in rows]


def append(requests, context):
    schema = None
    for request in map(types.AppendRowsRequest.deserialize, requests):
        check_headers(context, "write_stream", request.write_stream)
        schema = schema or request.proto_rows.writer_schema
        request.proto_rows.writer_schema = schema
        rows = request.proto_rows.rows.serialized_rows
        if errors := [{"index": n, "message": "refused row"} for n, row in enumerate(rows) if b"refuse me" in row]:
            yield types.AppendRowsResponse.serialize({"error": {"code": 3, "message": "rows"}, "row_errors": errors})
            continue
        if faults == ["discard"]:
            yield types.AppendRowsResponse.serialize({"append_result": {"offset": request.offset}})
            continue
        fault = faults.pop(0) if faults else "none"
        print(fault, flush=True)
        if fault in ("decode", "nulls"):
            nulls = [name for name, meaning in request.missing_value_interpretations.items() if meaning == 1]
            print(json.dumps(decode(schema, rows)), *nulls * (fault == "nulls"), flush=True)
            yield types.AppendRowsResponse.serialize({"append_result": {"offset": request.offset}})
            continue
        if fault == "quota":
            context.abort(grpc.StatusCode.RESOURCE_EXHAUSTED, "Exceeds 'AppendRows throughput' quota")
        if fault == "down":
            context.abort(grpc.StatusCode.UNAVAILABLE, "down")
        if fault == "schema":
            context.abort(grpc.StatusCode.INVALID_ARGUMENT, "Input schema has more fields than BigQuery schema")
        if fault == "type":
            context.abort(grpc.StatusCode.INVALID_ARGUMENT, "The proto field mismatched with BigQuery field at Row.n")
        if fault == "expired":
            context.abort(grpc.StatusCode.NOT_FOUND, "the stream is not found")
        [response] = channel.stream_stream(f"/{SERVICE}/AppendRows")(iter([types.AppendRowsRequest.serialize(request)]))
        if fault == "lost":
            context.abort(grpc.StatusCode.UNAVAILABLE, "the answer is lost")
        if fault == "held":
            ended = threading.Event()
            if context.add_callback(ended.set):
                ended.wait()
            return
        yield response


methods = {"CreateWriteStream": grpc.unary_unary_rpc_method_handler(create)}
methods["AppendRows"] = grpc.stream_stream_rpc_method_handler(append)
server = grpc.server(ThreadPoolExecutor(8), [grpc.method_handlers_generic_handler(SERVICE, methods)], options=OPTIONS)
server.add_insecure_port(f"127.0.0.1:{port}")
server.start()
server.wait_for_termination()
