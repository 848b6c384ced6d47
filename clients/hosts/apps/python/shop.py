"""A Django application that uses its database."""

import os
import time

from common import OPTIONS, TTL, has_ended
from django import db, http, urls
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from sluice import SyncSluice, bearer
from sluice.django import RateLimit

if "TRACES" in os.environ:
    from opentelemetry.instrumentation.grpc import GrpcInstrumentorClient
    from opentelemetry.sdk.trace import TracerProvider

    GrpcInstrumentorClient().instrument(tracer_provider=TracerProvider())

limiter = SyncSluice(os.environ["SLUICE"], **OPTIONS)
if "CONNECTS_LATER" not in os.environ:
    limiter.ready()
if "CHECKS_EARLY" in os.environ:
    limiter.check("early")
rate_limit = RateLimit(limiter, key=bearer())


def check(request: http.HttpRequest) -> http.HttpResponse:
    return http.HttpResponse(db.connection.cursor().execute("select 1").fetchone())


def run(request: http.HttpRequest) -> http.HttpResponse:
    key = request.headers["X-Api-Key"]
    with limiter.run(key, ttl=TTL):
        while not has_ended(key):
            time.sleep(0.02)
        return check(request)


urlpatterns = [urls.path("check", check), urls.path("run", run)]
settings.configure(
    ALLOWED_HOSTS=["127.0.0.1"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
    DEBUG=True,
    MIDDLEWARE=["shop.rate_limit"],
    ROOT_URLCONF="shop",
    SECRET_KEY="test",
)
application = get_wsgi_application()
