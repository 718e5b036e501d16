"""OpenTelemetry collectors on loopback. They decode requests with OpenTelemetry's own messages, and one uses gRPC's own server."""
import http.server
import threading
from concurrent.futures import ThreadPoolExecutor

import grpc
from opentelemetry.proto.collector.logs.v1 import logs_service_pb2
from opentelemetry.proto.collector.metrics.v1 import metrics_service_pb2
from opentelemetry.proto.collector.trace.v1 import trace_service_pb2

# The module of each signal, its request, and the fields from the request to an item.
SIGNALS = {
    "metrics": (metrics_service_pb2, metrics_service_pb2.ExportMetricsServiceRequest, "resource_metrics", "scope_metrics", "metrics"),
    "logs": (logs_service_pb2, logs_service_pb2.ExportLogsServiceRequest, "resource_logs", "scope_logs", "log_records"),
    "traces": (trace_service_pb2, trace_service_pb2.ExportTraceServiceRequest, "resource_spans", "scope_spans", "spans"),
}


def attributes(item):
    return {pair.key: getattr(pair.value, pair.value.WhichOneof("value")) for pair in item.attributes}


class Collector:
    def __init__(self):
        self.items, self.resource, self.headers = {signal: [] for signal in SIGNALS}, {}, {}
        # The attributes of each resource with metrics, and their names.
        self.metric_names = []
        # Replies to the next requests with spans: "unavailable", "invalid" or "partial".
        self.faults = []
        self.is_answering = threading.Event()
        self.is_answering.set()

    def receive(self, signal, body, headers):
        """Returns the fault, if any, and the body of the response."""
        self.is_answering.wait()
        if signal == "traces" and self.faults:
            return self.faults.pop(0), trace_service_pb2.ExportTraceServiceResponse(partial_success={"rejected_spans": 2}).SerializeToString()
        _, message, resources, scopes, items = SIGNALS[signal]
        request = message.FromString(body)
        size = request.ByteSize()
        request.DiscardUnknownFields()
        assert request.ByteSize() == size, "the request has fields that OTLP lacks"
        for resource in getattr(request, resources):
            self.resource, self.headers = attributes(resource.resource), dict(headers)
            received = [item for scope in getattr(resource, scopes) for item in getattr(scope, items)]
            self.items[signal] += received
            if signal == "metrics":
                self.metric_names.append((attributes(resource.resource), [metric.name for metric in received]))
        return None, b""


class GrpcCollector(Collector):
    def __init__(self, key, certificate):
        super().__init__()
        self.server = grpc.server(ThreadPoolExecutor(4), handlers=[self.handler(signal) for signal in SIGNALS])
        self.url = f"https://localhost:{self.server.add_secure_port('127.0.0.1:0', grpc.ssl_server_credentials([(key, certificate)]))}"
        self.server.start()

    def handler(self, signal):
        def export(body, context):
            fault, response = self.receive(signal, body, context.invocation_metadata())
            if code := {"unavailable": grpc.StatusCode.UNAVAILABLE, "invalid": grpc.StatusCode.INVALID_ARGUMENT}.get(fault):
                context.abort(code, fault)
            return response
        service, = SIGNALS[signal][0].DESCRIPTOR.services_by_name.values()
        return grpc.method_handlers_generic_handler(service.full_name, {"Export": grpc.unary_unary_rpc_method_handler(export)})


class HttpCollector(Collector):
    def __init__(self):
        super().__init__()
        collector = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                assert self.headers["content-type"] == "application/x-protobuf"
                body = self.rfile.read(int(self.headers["content-length"]))
                fault, response = collector.receive(self.path.removeprefix("/otlp/v1/"), body, self.headers)
                self.send_response_only({"unavailable": 503, "invalid": 400}.get(fault, 200))
                self.end_headers()
                self.wfile.write(response)

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{server.server_port}/otlp"
        threading.Thread(target=server.serve_forever, daemon=True).start()
