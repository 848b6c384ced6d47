"""sluice gateway before a model server, as OpenAI's and Anthropic's own clients see it."""

import itertools
import json
import re
import threading
import time
from collections.abc import Callable, Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

import anthropic
import httpx2
import openai
import pytest
from cluster import Cluster, free_address, wait_until

from fake_model import JSON, TOO_LONG, FakeModel, Kind, Model
from rig import BRIEF_KEY, BUSY_KEY, HTTP, PROVIDER_KEY, Customer, Gateway, Used

pytestmark = pytest.mark.filterwarnings("ignore:deprecated")  # completions, which local servers still have

type StartGateway = Callable[..., Gateway]
type CustomerOf = Callable[[Gateway], Customer]

PROMPT = "word " * 800  # 4,000 bytes, so an estimate of 1,000 tokens
PIECES = ("abcd" * 100,) * 3  # an estimate of 300 tokens
APIS = ["chat", "completions", "responses", "messages"]
KINDS = ["text", "tool", "reasoning"]
REFUSED = (openai.APIStatusError, anthropic.APIStatusError)
CUT_OFF = (httpx2.TransportError, openai.APIConnectionError, anthropic.APIConnectionError)


def ask(customer: Customer, api: str, model: str, most: int = 2000, **more: Any) -> Any:
    """Sends PROMPT to one of APIS, and allows an answer of `most` tokens."""
    messages: Any = [{"role": "user", "content": PROMPT}]
    if api == "chat":
        return customer.openai.chat.completions.create(model=model, messages=messages, max_tokens=most, **more)
    if api == "completions":
        return customer.openai.completions.create(model=model, prompt=PROMPT, max_tokens=most, **more)
    if api == "responses":
        return customer.openai.responses.create(model=model, input=PROMPT, max_output_tokens=most, **more)
    return customer.anthropic.messages.create(model=model, messages=messages, max_tokens=most, **more)


def refusal(customer: Customer, api: str, model: str = "fake", **more: Any) -> httpx2.Response:
    with pytest.raises(REFUSED) as refused:
        ask(customer, api, model, **more)
    assert isinstance(refused.value, REFUSED)
    return refused.value.response


def read_pieces(stream: Any) -> None:
    """Reads the stream up to the last of PIECES."""
    for piece in PIECES:
        assert any(piece in event.to_json() for event in stream), "the stream ends early"


def about(tokens: int) -> Any:
    """An estimate may count a few words beside the text, such as the role."""
    return pytest.approx(tokens, abs=10)


@contextmanager
def under_way(fake: FakeModel, send: Callable[[str], object], count: int = 1) -> Generator[None]:
    """Calls `send` with a model's name, `count` times at once. The fake holds the answers until the block ends."""
    model = Model(hold="answer")
    name = fake.add(model)
    with ThreadPoolExecutor(count) as pool:
        calls = [pool.submit(send, name) for _ in range(count)]
        try:
            wait_until(
                lambda: len(fake.received(name)) == count or any(call.done() and call.result() for call in calls),
                "the requests do not reach the model",
            )
            yield
        finally:
            model.resume.set()
    for call in calls:
        call.result()


def user(*parts: JSON) -> JSON:
    return {"messages": [{"role": "user", "content": list(parts) or PROMPT}]}


TEXT = {"type": "text", "text": PROMPT}
DATA = "QUJD" * 10_000
IMAGE = {"type": "image_url", "image_url": {"url": f"data:image/png;base64,{DATA}"}}
FILE = {"type": "file", "file": {"file_data": f"data:application/pdf;base64,{DATA}"}}
ANTHROPIC_IMAGE = {"type": "image", "source": {"type": "base64", "media_type": "image/png", "data": DATA}}
ESTIMATES = {
    "text": ("chat", {**user(), "max_tokens": 500}, 1500),
    "bytes, not letters": ("chat", {**user({"type": "text", "text": "語" * 400}), "max_tokens": 500}, 800),
    "image and file": ("chat", {**user(TEXT, IMAGE, FILE), "max_tokens": 500}, 3500),
    "max_completion_tokens is larger": ("chat", {**user(), "max_tokens": 500, "max_completion_tokens": 700}, 1700),
    "max_tokens is larger": ("chat", {**user(), "max_tokens": 900, "max_completion_tokens": 700}, 1900),
    "n": ("chat", {**user(), "max_tokens": 500, "n": 3}, 2500),
    "the answer gets half the limit": ("chat", {**user(), "max_tokens": 900_000}, 51_000),
    "responses": ("responses", {"input": PROMPT, "instructions": PROMPT, "max_output_tokens": 500}, 2500),
    "messages": ("messages", {**user(TEXT, ANTHROPIC_IMAGE), "system": PROMPT, "max_tokens": 500}, 3500),
}


@pytest.mark.parametrize(("api", "request_body", "tokens"), ESTIMATES.values(), ids=ESTIMATES)
def test_estimate(customer: Customer, fake: FakeModel, api: str, request_body: JSON, tokens: int) -> None:
    endpoints: dict[str, Any] = {
        "chat": customer.openai.chat.completions,
        "responses": customer.openai.responses,
        "messages": customer.anthropic.messages,
    }
    with under_way(fake, lambda model: endpoints[api].create(model=model, **request_body)):
        assert customer.counted().tokens == about(tokens)


def test_estimate_has_a_default_for_the_answer(customer: Customer, fake: FakeModel) -> None:
    with under_way(fake, lambda model: customer.openai.chat.completions.create(model=model, **user())):
        assert 1100 < customer.counted().tokens < 50_000


@pytest.mark.parametrize("api", APIS)
def test_json_counts_its_usage(customer: Customer, fake: FakeModel, api: str) -> None:
    model = fake.add(Model(cached_tokens=30))
    assert "Hello from a fake model." in ask(customer, api, model).to_json()
    assert customer.used() == Used(1, 560 if api == "messages" else 500)
    [request] = fake.received(model)
    assert request.headers.get("Accept-Encoding", "identity") == "identity"


@pytest.mark.parametrize(("header", "form"), [("Authorization", "Bearer {}"), ("X-Api-Key", "{}")])
def test_the_upstream_gets_its_own_key(customer: Customer, fake: FakeModel, header: str, form: str) -> None:
    headers: JSON = {"Authorization": anthropic.omit, header: form.format(customer.key)}
    ask(customer, "messages", "fake", extra_headers=headers)
    customer.anthropic.models.list(extra_headers=headers)
    for request in fake.requests[-2:]:
        assert request.headers[header] == form.format(PROVIDER_KEY)
        assert str(request.headers).count(PROVIDER_KEY) == 1
        assert customer.key not in str(request.headers)
    assert customer.used() == Used(2, 500)


def test_the_pages_files_keep_out_other_keys_and_paths(customer: Customer, fake: FakeModel) -> None:
    before = len(fake.requests)
    with pytest.raises(openai.PermissionDeniedError):
        customer.openai.files.list()
    customer.openai.api_key = "sk_live_made_up"
    assert refusal(customer, "chat").status_code == 401
    assert len(fake.requests) == before


@pytest.mark.parametrize("api", ["chat", "completions"])
@pytest.mark.parametrize("asks", [None, False, True])
def test_a_stream_is_asked_for_usage(customer: Customer, fake: FakeModel, api: str, asks: bool | None) -> None:
    model = fake.add(Model(PIECES))
    options: JSON = {} if asks is None else {"stream_options": {"include_usage": asks}}
    chunks = list(ask(customer, api, model, stream=True, **options))
    assert len([chunk for chunk in chunks if chunk.choices]) == len(PIECES) + 1
    assert [chunk.usage.total_tokens for chunk in chunks if not chunk.choices] == ([500] if asks else [])
    assert customer.used() == Used(1, 500)


@pytest.mark.parametrize("status", [400, 422])
def test_a_server_refuses_stream_options(
    start_gateway: StartGateway, customer_of: CustomerOf, fake: FakeModel, status: int
) -> None:
    customer = customer_of(start_gateway())
    model = fake.add(Model(PIECES, refuses_stream_options=status))
    for _ in range(2):
        assert len(list(ask(customer, "chat", model, stream=True))) == len(PIECES) + 1
    assert ["stream_options" in request.body for request in fake.received(model)] == [True, False, False]
    assert customer.used() == Used(2, about(2 * 1300))


def test_another_400_does_not_end_the_asking_for_usage(customer: Customer) -> None:
    assert refusal(customer, "chat", "too-long", stream=True).json() == TOO_LONG
    list(ask(customer, "chat", "fake", stream=True))
    assert customer.used() == Used(2, 500)


@pytest.mark.parametrize("api", APIS)
def test_a_stream_is_not_delayed_and_counts_its_usage(customer: Customer, fake: FakeModel, api: str) -> None:
    model = Model(PIECES, cached_tokens=30, hold="end")
    name = fake.add(model)
    stream = ask(customer, api, name, stream=True)
    read_pieces(stream)
    model.resume.set()
    assert list(stream)
    assert customer.used() == Used(1, 560 if api == "messages" else 500)
    assert ("stream_options" in fake.received(name)[0].body) == (api in ("chat", "completions"))


@pytest.mark.parametrize(("api", "kind"), [*itertools.product(["chat", "responses", "messages"], KINDS)])
@pytest.mark.parametrize("end", ["no usage", "client leaves", "server dies"])
def test_a_stream_without_usage_counts_what_was_seen(
    customer: Customer, fake: FakeModel, api: str, kind: Kind, end: str
) -> None:
    # Anthropic's stream names the prompt's tokens at its start. Here they are what the estimate is.
    hold = end == "client leaves"
    model = fake.add(
        Model(PIECES, kind, 1000, usage=end != "no usage", hold="end" if hold else None, breaks=end == "server dies")
    )
    stream = ask(customer, api, model, stream=True)
    read_pieces(stream)
    if end == "client leaves":
        stream.close()
        wait_until(lambda: fake.received(model)[0].canceled, "the upstream's request is not canceled")
    elif end == "server dies":
        with pytest.raises(CUT_OFF):
            list(stream)
    else:
        list(stream)
    assert customer.used() == Used(1, about(1300))


def test_json_without_usage_keeps_the_reservation(start_gateway: StartGateway, customer_of: CustomerOf) -> None:
    gateway = start_gateway()
    customer = customer_of(gateway)
    ask(customer, "chat", "no-usage")
    assert customer.used() == Used(1, about(3000))
    wait_until(lambda: re.search(r"WARN.*usage", gateway.log.read_text()), "the log has no warning")
    assert re.search(r"^sluice_gateway_\w*usage\S* 1$", HTTP.get(f"http://{gateway.admin}/metrics").text, re.M)


@pytest.mark.parametrize("stream", [False, True])
def test_an_unreachable_server_takes_nothing(
    start_gateway: StartGateway, customer_of: CustomerOf, stream: bool
) -> None:
    customer = customer_of(start_gateway(upstream=f"http://{free_address()}"))
    assert refusal(customer, "chat", stream=stream).status_code == 502
    assert customer.used() == Used(0, 0)


@pytest.mark.parametrize("stream", [False, True])
@pytest.mark.parametrize(
    ("api", "status", "body"),
    [
        ("chat", 400, TOO_LONG),
        ("chat", 429, {"error": {"message": "No quota.", "type": "insufficient_quota", "code": "insufficient_quota"}}),
        ("responses", 500, {"error": {"message": "Sorry.", "type": "server_error", "code": None}}),
        ("messages", 529, {"type": "error", "error": {"type": "overloaded_error", "message": "Overloaded"}}),
    ],
)
def test_the_servers_errors_pass_and_take_no_tokens(
    customer: Customer, fake: FakeModel, api: str, status: int, body: JSON, stream: bool
) -> None:
    response = refusal(customer, api, fake.add(Model(error=(status, body))), stream=stream)
    assert (response.status_code, response.text) == (status, json.dumps(body))
    assert response.headers.get("Retry-After") == ("7" if status in (429, 529) else None)
    assert customer.used() == Used(1, 0)


def test_more_than_reserved_counts_in_full(customer: Customer, fake: FakeModel) -> None:
    stream = ask(customer, "chat", fake.add(Model(PIECES, output_tokens=149_900)), most=10, stream=True)
    read_pieces(stream)
    assert [chunk.choices[0].finish_reason for chunk in stream] == ["stop"]
    assert customer.used() == Used(1, 150_000)
    assert refusal(customer, "chat").status_code == 429


def test_reservations_of_others_mean_a_short_wait(customer: Customer, fake: FakeModel) -> None:
    with under_way(fake, lambda model: ask(customer, "chat", model, most=49_000), count=2):
        response = refusal(customer, "chat")
        assert response.status_code == 429
        assert 10 <= int(response.headers["Retry-After"]) <= 20
    assert customer.used() == Used(2, 1000)
    ask(customer, "chat", "fake")


def test_a_short_wait_is_never_above_the_exact_one(gateway: Gateway, nodes: Cluster, fake: FakeModel) -> None:
    customer = Customer(BRIEF_KEY, gateway, nodes)
    with under_way(fake, lambda model: ask(customer, "chat", model, most=49_000), count=2):
        assert 1 <= int(refusal(customer, "chat").headers["Retry-After"]) < 10


def test_a_limit_has_the_form_of_the_api(customer: Customer, fake: FakeModel) -> None:
    ask(customer, "chat", fake.add(Model(output_tokens=99_400)))
    assert customer.used() == Used(1, 99_500)
    words = r"Limit of 100000 tokens a minute: 99500 used, 10\d\d requested\. Please try again in (\d+s|1m0s)\."

    response = refusal(customer, "chat")
    error = response.json()["error"]
    assert (response.status_code, error["type"], error["code"]) == (429, "tokens", "rate_limit_exceeded")
    assert re.fullmatch(words, error["message"])
    assert 1 <= int(response.headers["Retry-After"]) <= 61
    assert response.headers.get("x-should-retry") != "false"

    response = refusal(customer, "messages")
    body = response.json()
    assert (response.status_code, body["type"], body["error"]["type"]) == (429, "error", "rate_limit_error")
    assert re.fullmatch(words, body["error"]["message"])
    assert customer.used() == Used(1, 99_500)


@pytest.mark.parametrize("api", ["chat", "messages"])
def test_clients_do_not_retry_a_long_wait(customer: Customer, fake: FakeModel, api: str) -> None:
    ask(customer, api, fake.add(Model(output_tokens=1_999_900)))
    assert customer.used() == Used(1, 2_000_000)
    customer.openai.max_retries = customer.anthropic.max_retries = 2
    response = refusal(customer, api)
    assert "Limit of 2000000 tokens a day" in response.json()["error"]["message"]
    assert int(response.headers["Retry-After"]) > 120
    assert response.headers["x-should-retry"] == "false"
    assert response.request.headers["x-stainless-retry-count"] == "0"


def test_openais_headers_replace_the_upstreams(customer: Customer) -> None:
    headers = ask(customer, "chat", "fake", stream=True).response.headers
    assert (headers["x-ratelimit-limit-requests"], headers["x-ratelimit-remaining-requests"]) == ("60", "59")
    assert headers["x-ratelimit-limit-tokens"] == "100000"
    assert int(headers["x-ratelimit-remaining-tokens"]) == about(97_000)
    for unit in ("requests", "tokens"):
        assert re.fullmatch(r"(\d+m)?[\d.]+s", headers[f"x-ratelimit-reset-{unit}"])
    assert "77777" not in customer.openai.models.with_raw_response.list().headers.values()


@pytest.fixture(scope="module")
def impatient(start_gateway: StartGateway) -> Gateway:
    return start_gateway("sync_ceiling: 2s\n")


def test_the_ceiling_ends_a_request_without_an_answer(
    impatient: Gateway, customer_of: CustomerOf, fake: FakeModel
) -> None:
    customer, model = customer_of(impatient), fake.add(Model(hold="answer"))
    customer.openai.max_retries = 2
    response = refusal(customer, "chat", model)
    assert (response.status_code, response.headers["x-should-retry"]) == (504, "false")
    [request] = fake.received(model)
    wait_until(lambda: request.canceled, "the upstream's request is not canceled")


def test_the_ceiling_cuts_only_a_silent_stream(impatient: Gateway, customer_of: CustomerOf, fake: FakeModel) -> None:
    customer = customer_of(impatient)
    silent = ask(customer, "chat", fake.add(Model(PIECES, hold="end")), stream=True)
    slow = ask(customer, "chat", fake.add(Model(("a",) * 30, pause=0.1)), stream=True)
    assert len(list(slow)) == 31
    read_pieces(silent)
    with pytest.raises(CUT_OFF):
        list(silent)
    assert customer.used() == Used(2, about(500 + 1300))


def test_without_a_node_clients_come_back_soon(
    start_gateway: StartGateway, customer_of: CustomerOf, fake: FakeModel
) -> None:
    customer, model = customer_of(start_gateway(limiter=free_address(), timeout="50ms")), fake.add(Model())
    for api in ("chat", "messages"):
        response = refusal(customer, api, model)
        assert response.status_code == 503 and response.json()["error"]["message"]
        assert 1 <= int(response.headers["Retry-After"]) <= 10
    assert not fake.received(model)


def test_fifty_clients_stay_within_the_limit(
    start_gateway: StartGateway, gateway: Gateway, nodes: Cluster, fake: FakeModel
) -> None:
    """Each request reserves 3,000 tokens. One in five uses 3,300, the others less."""
    resume = threading.Event()
    models = {
        fake.add(Model(output_tokens=n - 100, hold="answer", resume=resume)): n for n in (200, 700, 1500, 2900, 3300)
    }
    customers = [Customer(BUSY_KEY, each, nodes) for each in (gateway, start_gateway())]
    refusals: list[int] = []

    def ask_until_refused(client: int) -> None:
        for turn, model in enumerate(itertools.cycle(models)):
            if turn >= client % len(models):
                try:
                    list(ask(customers[client % 2], APIS[client // 2 % 4], model, stream=turn % 2 == 0))
                except openai.RateLimitError, anthropic.RateLimitError:
                    return refusals.append(client)

    def answers() -> list[int]:
        return [tokens for model, tokens in models.items() for _ in fake.received(model)]

    start = time.monotonic()
    with ThreadPoolExecutor(50) as pool:
        clients = pool.map(ask_until_refused, range(50))
        try:
            wait_until(lambda: len(answers()) + len(refusals) == 50, "not all 50 requests are decided")
            assert len(answers()) == 33
        finally:
            resume.set()
        list(clients)
    customers[0].used()
    ask_until_refused(0)  # takes what the last settlements gave back

    counted = customers[0].used().tokens
    minutes = 1 + (time.monotonic() - start) // 60  # one, unless the machine stalls
    beyond = sum(max(0, tokens - 3000) for tokens in answers())
    assert counted == sum(answers())
    assert 100_000 - 3010 < counted <= minutes * 100_000 + beyond
