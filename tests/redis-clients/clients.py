"""Uses redis-py with its default settings against the server at the given port."""
import sys

import redis

client = redis.Redis(port=int(sys.argv[1]))
assert client.pipeline().set("n", 1).incr("n").mget("n", "none").execute() == [True, 2, [b"2", None]]

try:
    client.pipeline().incr("n").lpush("list", 1).execute()
    sys.exit("an unknown command did not abort the transaction")
except redis.ResponseError:
    assert client.get("n") == b"2"

# The pool reuses a connection after a refused WATCH. Its next transaction fails without effect, and only that one.
for attempt, cause in (
    (lambda: client.transaction(lambda pipe: None, "n"), "WATCH is not supported"),
    (lambda: client.pipeline().incr("n").execute(), "an earlier WATCH"),
):
    try:
        attempt()
        sys.exit(f"no error with '{cause}'")
    except redis.ResponseError as error:
        assert cause in str(error), error
assert client.pipeline().incr("n").execute() == [3]

value = b"v" * 100_000
pipeline = client.pipeline(transaction=False)
for _ in range(300):
    pipeline.set("large", value).get("large")
assert pipeline.execute() == [True, value] * 300
