// Checks requests with Sluice from Java 25 or newer, without any dependencies. Copy this class, and
// call it from your own filter.
//
// It calls the nodes' endpoint for gateways, which uses only headers, so you don't need a JSON
// library. It tries each node at most once, and stops if one is overloaded. All tries have the same
// idempotency key, so they count as one request.

import module java.base;
import module java.net.http;

class Limiter {
    static final String[] NODES = {"http://127.0.0.1:7080"};    // list two or more nodes in production
    static final HttpClient HTTP = HttpClient.newBuilder().connectTimeout(Duration.ofMillis(100)).build();
    // HttpClient rejects or changes other characters. A huge header can make a node close the
    // connection, which would look like an outage.
    static final Pattern SENDABLE = Pattern.compile("[\\t -~]{1,1024}");

    /**
     * Returns the HTTP status to send to your API's client. 200 means that the request is allowed.
     * Pass the request's Authorization header, or null if it has none.
     */
    static int check(String authorization) throws InterruptedException {
        if (authorization == null || !SENDABLE.matcher(authorization).matches()) return 401;
        var idempotencyKey = UUID.randomUUID().toString();    // never a value from your API's client
        for (String node : NODES) {
            var request = HttpRequest.newBuilder(URI.create(node + "/v1/idempotent-auth?deny_status=403&wait=200ms"))
                    .header("X-Sluice-Idempotency-Key", idempotencyKey)
                    .header("Authorization", authorization).timeout(Duration.ofMillis(300)).build();
            try {
                var response = HTTP.send(request, HttpResponse.BodyHandlers.discarding());
                int status = response.statusCode();
                var denial = response.headers().firstValue("X-RateLimit-Status");
                if (status == 403 && denial.isPresent()) return Integer.parseInt(denial.get());
                if (status == 200 || status == 400 || status == 431) return status;
                if (response.headers().firstValue("X-Sluice-Overloaded").isPresent()) break;
            } catch (IOException _) {
                // try the next node
            }
        }
        return 503;    // no node decided; return 200 here to fail open
    }
}
