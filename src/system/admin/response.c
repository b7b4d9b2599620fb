#include "system/admin/response.h"

#include "base/buf.h"
#include "system/os/process/clock.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <stdio.h>

static const char *const common_headers[][2] = {
    {"Cache-Control", "no-store"},
    {"Content-Security-Policy",
     "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
     "connect-src 'self'; base-uri 'none'; form-action 'none'; "
     "frame-ancestors 'none'; require-trusted-types-for 'script'"},
    {"Cross-Origin-Resource-Policy", "same-origin"},
    {"Referrer-Policy", "no-referrer"},
    {"X-Content-Type-Options", "nosniff"},
};

static void
add_header(struct evhttp_request *request, const char *name, const char *value)
{
    (void)evhttp_add_header(evhttp_request_get_output_headers(request), name,
                            value);
}

/* libevent would take a client's half-close for the end, and stop writing. It
 * reads again once the response is sent. A client that pipelines is still read
 * from, so that the limit on its input applies. */
static void
ignore_half_close(struct evhttp_connection *connection)
{
    struct bufferevent *stream = evhttp_connection_get_bufferevent(connection);

    if (evbuffer_get_length(bufferevent_get_input(stream)) == 0)
        (void)bufferevent_disable(stream, EV_READ);
}

/* Basic makes a browser prompt, but the console has its own form. */
static const char *
challenge(struct evhttp_request *request)
{
    return evhttp_find_header(evhttp_request_get_input_headers(request),
                              "X-Requested-With") != NULL
               ? "Bearer realm=\"Kula\""
               : "Basic realm=\"Kula\", charset=\"UTF-8\"";
}

void
response_send(struct evhttp_request *request, enum response_status status,
              const char *type, struct bytes body)
{
    struct evhttp_connection *connection =
        evhttp_request_get_connection(request);
    char length[24];
    size_t i;

    for (i = 0; i < ARRAY_LEN(common_headers); i++)
        add_header(request, common_headers[i][0], common_headers[i][1]);
    if (status == STATUS_UNAUTHORIZED)
        add_header(request, "WWW-Authenticate", challenge(request));
    if (status == STATUS_BAD_METHOD) add_header(request, "Allow", "GET, HEAD");
    (void)snprintf(length, sizeof(length), "%zu", body.size);
    add_header(request, "Content-Type", type);
    add_header(request, "Content-Length", length);
    if (evhttp_request_get_command(request) != EVHTTP_REQ_HEAD && body.size > 0)
        (void)evbuffer_add(evhttp_request_get_output_buffer(request), body.data,
                           body.size);
    evhttp_send_reply(request, (int)status, NULL, NULL);
    if (connection != NULL) ignore_half_close(connection);
}

void
response_text(struct evhttp_request *request, enum response_status status,
              const char *text)
{
    response_send(request, status, "text/plain; charset=utf-8",
                  bytes_str(text));
}

static int
append(const char *data, size_t size, void *out)
{
    buf_must_add(out, data, size);
    return 0;
}

static void
send_object(struct evhttp_request *request, enum response_status status,
            const char *name, json_t *body)
{
    json_t *all = json_pack("{s:s++,s:b,s:I}", "schema", "kula.", name, "/1",
                            "ok", status == STATUS_OK, "time_ms",
                            (json_int_t)(clock_wall_us() / 1000));
    struct buf text = {0};

    (void)json_object_update_missing(all, body);
    (void)json_dump_callback(all, append, &text,
                             JSON_COMPACT | JSON_REAL_PRECISION(15));
    buf_must_add(&text, "\n", 1);
    response_send(request, status, "application/json", buf_bytes(&text));
    buf_deinit(&text);
    json_decref(all);
}

void
response_json(struct evhttp_request *request, const char *name, json_t *body)
{
    send_object(request, STATUS_OK, name, body);
}

void
response_error(struct evhttp_request *request, enum response_status status,
               const char *text)
{
    json_t *body = json_pack("{s:o}", "error", document_text(bytes_str(text)));

    send_object(request, status, "error", body);
    json_decref(body);
}
