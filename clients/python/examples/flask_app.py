"""An API with Flask. Run it: SLUICE=127.0.0.1:7070 flask --app flask_app run"""

import os
import time

from flask import Flask, Response

from sluice import LimitReached, SluiceError, SluiceWSGI, SyncSluice, bearer, refusal

# fail="open" allows requests while no node responds. The default is to reject them.
limiter = SyncSluice(os.environ["SLUICE"], fail="open")
app = Flask(__name__)
app.wsgi_app = SluiceWSGI(app.wsgi_app, limiter=limiter, key=bearer("sk_live_"))  # type: ignore[method-assign]


@app.errorhandler(LimitReached)
@app.errorhandler(SluiceError)
def denied(error: LimitReached | SluiceError) -> Response:
    answer = refusal(error)
    return Response(answer.body, answer.status, answer.headers)


@app.post("/reports/<customer>")
def report(customer: str) -> str:
    with limiter.run(customer):  # one of the customer's slots
        time.sleep(0.1)
    return "done"
