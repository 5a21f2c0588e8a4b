"""Extracting host names from text."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gxsim.simulation.dependencies.host_names import extract_hosts


@pytest.mark.parametrize(
    ("setting", "text", "names"),
    [
        ("DATABASE_HOST", "ledger-db", ["ledger-db"]),
        ("dbHost", "db", ["db"]),
        ("CART_ADDR", "cart:7070", ["cart"]),
        ("BROKERS", "a:9092,b:9092", ["a", "b"]),
        ("X", "postgres://user:secret@db/shop", ["db"]),
        ("X", "jdbc:mysql://db:3306/shop?user=root", ["db"]),
        ("X", "mongodb://a:27017,b:27017/shop", ["a", "b"]),
        ("X", "http://a:80,http://b:80", ["a", "b"]),
        ("X", "dns:///cart:7070", ["cart"]),
        ("X", "Host=db;Username=shop;Password=word:12", ["db"]),
        ("X", "root:word@tcp(db:3306)/shop", ["db"]),
        ("X", "db.shop.svc.cluster.local", ["db.shop.svc.cluster.local"]),
        ("JAVA_OPTS", "-Xmx1g -Dredis.host=cache", ["cache"]),
        ("", "serve --db-host db --name cart", ["db"]),
        ("", "nc -z -w 3 db 5432", ["db"]),
        ("", "pg_isready -U shop -h db", ["db"]),
        ("", "redis:\n  host: cache\n# url: http://old\n", ["cache"]),
        ("", '{"host": "db", "name": "cart"}', ["db"]),
        ("", "redis-server --replicaof cache 6379", ["cache"]),
        ("DB_URL", "jdbc:oracle:thin:shop/word@//db:1521/shop", ["db"]),
        ("X", "Server=tcp:db,1433;Database=shop", ["db"]),
        ("PUBLIC_URL", "https://shop.example.com", []),
        ("DATABASE_NAME", "wordpress", []),
        ("DATABASE_PASSWORD", "db:5432", []),
        ("RABBITMQ_VHOST", "orders", []),
        ("NO_PROXY", "db.shop.svc,cart:80", []),
        ("LISTEN_ADDR", "web:80", []),
        ("API_HOST", "localhost", []),
        ("API_URL", "http://10.0.0.1:80", []),
        ("API_URL", "/api/cart", []),
        ("API_URL", "http://$(UNKNOWN):80", []),
        ("DB_URL", "sqlite:///shop.db", []),
    ],
)
def test_a_word_is_a_host_name_by_its_place(setting, text, names):
    assert [host.name for host in extract_hosts(text, setting)] == names


@pytest.mark.parametrize("password", ["hunter2", "hun/ter2", "hun@ter2", "hun@ter/2", "12/hunter", "hun#ter:22"])
def test_no_part_of_a_password_is_taken_for_a_host_for_certain(password):
    hosts = extract_hosts(f"postgres://admin:{password}@db:5432/shop", "DATABASE_URL")
    assert "db" in {host.name for host in hosts}
    assert {host.name for host in hosts if host.certain} <= {"db"}


@pytest.mark.slow
@given(st.lists(st.sampled_from([*'a1:/@.,=;[]$({ \n"#-ß', "://", "host", ".svc", "nc ", "PASSWORD"])).map("".join))
def test_any_text_can_be_read(text):
    assert all(host.name and " " not in host.name for host in extract_hosts(text, "A_URL"))
