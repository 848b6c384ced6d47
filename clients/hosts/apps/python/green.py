"""The Django application under gevent. With --preload, Django needs the patches before it is imported."""

from gevent import monkey

monkey.patch_all()

from grpc.experimental.gevent import init_gevent  # noqa: E402

init_gevent()

from shop import application  # noqa: E402, F401
