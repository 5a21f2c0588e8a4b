"""A small client for the test API server: requests, and caches that a watch keeps current."""

import http.client
import json
import socket
import ssl
import threading
from contextlib import suppress
from datetime import UTC, datetime

CONNECTION_ERRORS = (OSError, http.client.HTTPException)
RECONNECT_S = 0.2


class APIError(Exception):
    """A request failed. ``code`` is the HTTP status, or 0 if there was no response."""

    def __init__(self, code, message):
        super().__init__(message)
        self.code = code


class Client:
    """Sends requests to the API server on a loopback *port*, over one connection per thread."""

    def __init__(self, port, token, ca_file, timeout_s=30.0):
        self._port, self._token, self._ca_file, self._timeout_s = port, token, ca_file, timeout_s
        self._tls = ssl.create_default_context(cafile=ca_file)
        self._local = threading.local()

    def with_timeout(self, timeout_s):
        return Client(self._port, self._token, self._ca_file, timeout_s)

    def get(self, path):
        return self._request("GET", path)

    def create(self, obj):
        return self._request("POST", collection_path(obj), obj)

    def patch(self, path, patch):
        return self._request("PATCH", path, patch, "application/strategic-merge-patch+json")

    def delete(self, path, **options):
        """Delete an object or a collection without a grace period."""
        return self._request("DELETE", path, {"gracePeriodSeconds": 0, **options})

    def connect(self, timeout_s=None):
        return http.client.HTTPSConnection("127.0.0.1", self._port, context=self._tls, timeout=timeout_s)

    @property
    def headers(self):
        return {"Authorization": f"Bearer {self._token}"}

    def _request(self, method, path, body=None, content_type="application/json"):
        is_reused = getattr(self._local, "connection", None) is not None
        if not is_reused:
            self._local.connection = self.connect(self._timeout_s)
        connection = self._local.connection
        try:
            connection.request(method, path, body and json.dumps(body), self.headers | {"Content-Type": content_type})
            response = connection.getresponse()
            content = response.read()
        except CONNECTION_ERRORS as error:
            connection.close()
            self._local.connection = None
            if is_reused and not isinstance(error, TimeoutError):  # the server has closed an idle connection
                return self._request(method, path, body, content_type)
            raise APIError(0, f"{method} {path}: {error}") from error
        if response.status >= 300:
            raise APIError(response.status, f"{method} {path}: {content.decode()[:500]}")
        return json.loads(content) if content.startswith(b"{") else content.decode()


class Informer:
    """The objects at *path*, kept current by a watch. *on_change* is called with each changed object."""

    def __init__(self, client, path, on_change=lambda obj: None):
        self._client, self._path, self._on_change = client, path, on_change
        self._objects, self._connection = {}, None
        self._closed = threading.Event()
        threading.Thread(target=self._run, daemon=True).start()

    def list(self):
        return list(self._objects.values())

    def close(self):
        self._closed.set()
        with suppress(AttributeError, OSError):  # between two watches there is no socket
            self._connection.sock.shutdown(socket.SHUT_RDWR)

    def _run(self):
        while not self._closed.is_set():
            with suppress(APIError, ValueError, *CONNECTION_ERRORS):  # trials stop the API server
                self._list_and_watch()
            self._closed.wait(RECONNECT_S)

    def _list_and_watch(self):
        listing = self._client.get(self._path)
        self._objects = {obj["metadata"]["uid"]: obj for obj in listing["items"]}
        for obj in listing["items"]:
            self._on_change(obj)
        self._connection = self._client.connect()
        try:
            path = f"{self._path}?watch=1&resourceVersion={listing['metadata']['resourceVersion']}"
            self._connection.request("GET", path, headers=self._client.headers)
            for event in map(json.loads, self._connection.getresponse()):
                if event.get("type") not in ("ADDED", "MODIFIED", "DELETED") or self._closed.is_set():
                    return
                obj = event["object"]
                if event["type"] == "DELETED":
                    self._objects.pop(obj["metadata"]["uid"], None)
                else:
                    self._objects[obj["metadata"]["uid"]] = obj
                self._on_change(obj)
        finally:
            self._connection.close()


def collection_path(obj):
    version, kind, namespace = obj["apiVersion"], obj["kind"].lower(), obj["metadata"].get("namespace")
    group = "apis" if "/" in version else "api"
    scope = f"/namespaces/{namespace}" if namespace else ""
    plural = f"{kind}es" if kind.endswith("s") else f"{kind}s"
    return f"/{group}/{version}{scope}/{plural}"


def object_path(obj):
    return f"{collection_path(obj)}/{obj['metadata']['name']}"


def has_condition(obj, condition_type, status="True"):
    conditions = obj.get("status", {}).get("conditions", ())
    return any(condition["type"] == condition_type and condition["status"] == status for condition in conditions)


def is_terminating(obj):
    return "deletionTimestamp" in obj["metadata"]


def timestamp(timespec="seconds"):
    return datetime.now(UTC).isoformat(timespec=timespec).replace("+00:00", "Z")
