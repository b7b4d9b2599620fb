#include "system/admin/routes.h"

#include "system/admin/embedded.h"
#include "system/admin/health.h"
#include "system/admin/prometheus.h"

#include <stdlib.h>

#define API "/api/v1/"
#define OPENMETRICS "application/openmetrics-text"

/* Who may see the members and the events also gets their transitions. */
enum { WITH_TRANSITIONS = REPORT_STATUS | REPORT_EVENTS };

const char *
routes_path(struct evhttp_request *request)
{
    const char *path =
        evhttp_uri_get_path(evhttp_request_get_evhttp_uri(request));

    return path != NULL ? path : "";
}

static const struct embedded_file *
find_file(const char *path)
{
    const struct embedded_file *file = embedded_files;

    if (strcmp(path, "/") == 0) path = "/index.html";
    while (file->path != NULL && strcmp(file->path, path) != 0)
        file++;
    return file->path != NULL ? file : NULL;
}

static void
send_file(struct evhttp_request *request, const struct route *route,
          const struct observation *observation,
          const struct recorder *recorder)
{
    const struct embedded_file *file = find_file(routes_path(request));

    (void)route;
    (void)observation;
    (void)recorder;
    if (file != NULL)
        response_send(request, STATUS_OK, file->type,
                      bytes_of(file->data, file->size));
    else
        response_error(request, STATUS_NOT_FOUND, "no such path; see " API);
}

static void
send_metrics(struct evhttp_request *request, const struct route *route,
             const struct observation *observation,
             const struct recorder *recorder)
{
    json_t *reports = document_reports(buf_bytes(&observation->replies));
    const char *accept =
        evhttp_find_header(evhttp_request_get_input_headers(request), "Accept");
    bool is_openmetrics = accept != NULL && strstr(accept, OPENMETRICS) != NULL;
    struct buf text = {0};

    (void)route;
    (void)recorder;
    prometheus_write(reports, is_openmetrics, &text);
    response_send(request, STATUS_OK,
                  is_openmetrics ? OPENMETRICS "; version=1.0.0; charset=utf-8"
                                 : "text/plain; version=0.0.4; charset=utf-8",
                  buf_bytes(&text));
    buf_deinit(&text);
    json_decref(reports);
}

/* The events about one member. Only those have its number. */
static json_t *
transitions_of(const json_t *events)
{
    json_t *transitions = json_array();

    for (size_t i = 0; i < json_array_size(events); i++) {
        json_t *event = json_array_get(events, i);

        if (json_object_get(event, "number") != NULL)
            (void)json_array_append(transitions, event);
    }
    return transitions;
}

static void
send_reports(struct evhttp_request *request, const struct route *route,
             const struct observation *observation,
             const struct recorder *recorder)
{
    json_t *body = document_reports(buf_bytes(&observation->replies));

    (void)recorder;
    if (route->ring_reports != 0)
        (void)json_object_set_new(
            body, "nodes", document_answers(buf_bytes(&observation->answers)));
    if (route->ring_reports & REPORT_STATUS) health_add(body);
    if ((route->reports & WITH_TRANSITIONS) == WITH_TRANSITIONS)
        (void)json_object_set_new(
            body, "transitions",
            transitions_of(json_object_get(body, "events")));
    response_json(request, route->path + strlen(API), body);
    json_decref(body);
}

/* The route's report only proves that the user may see INFO. */
static void
send_history(struct evhttp_request *request, const struct route *route,
             const struct observation *observation,
             const struct recorder *recorder)
{
    json_t *body = json_pack("{s:o}", "history", recorder_history(recorder));

    (void)observation;
    response_json(request, route->path + strlen(API), body);
    json_decref(body);
}

static void send_index(struct evhttp_request *request,
                       const struct route *route,
                       const struct observation *observation,
                       const struct recorder *recorder);

static const struct route routes[] = {
    {"/metrics", send_metrics,
     REPORT_INFO | REPORT_STATUS | REPORT_HINTS | REPORT_REPAIR | REPORT_JOBS |
         REPORT_LATENCY | REPORT_SLOWLOG_LENGTH,
     0, false},
    {API, send_index, 0, 0, false},
    {API "status", send_reports, REPORT_STATUS, 0, false},
    {API "info", send_reports, REPORT_INFO, 0, false},
    {API "ring", send_reports, REPORT_MAP, 0, false},
    {API "topology", send_reports, REPORT_TOPOLOGY, 0, false},
    {API "events", send_reports, REPORT_EVENTS, 0, false},
    {API "scale", send_reports, REPORT_SCALE, 0, false},
    {API "hints", send_reports, 0, REPORT_HINTS, false},
    {API "repair", send_reports, 0, REPORT_REPAIR, false},
    {API "jobs", send_reports, 0, REPORT_JOBS, false},
    {API "overview", send_reports,
     REPORT_STATUS | REPORT_TOPOLOGY | REPORT_EVENTS | REPORT_SCALE,
     REPORT_BRIEF_INFO | REPORT_JOBS | REPORT_LATENCY | REPORT_STATUS |
         REPORT_CENSUS,
     false},
    {API "history", send_history, REPORT_BRIEF_INFO, 0, false},
    {API "slowlog", send_reports, 0, REPORT_SLOWLOG, false},
    {API "hotkeys", send_reports, 0, REPORT_HOT_KEYS, false},
    {API "prefixmemory", send_reports, 0, REPORT_PREFIX_MEMORY, false},
    {API "colocation", send_reports, REPORT_COLOCATION, 0, false},
    {API "key", send_reports, REPORT_PLACEMENT, REPORT_COPY, false},
    {NULL, send_file, 0, 0, false},
};

static void
send_index(struct evhttp_request *request, const struct route *route,
           const struct observation *observation,
           const struct recorder *recorder)
{
    json_t *paths = json_array(), *body = json_pack("{s:o}", "paths", paths);

    (void)observation;
    (void)recorder;
    for (route = routes; route->path != NULL; route++) {
        if (route->send == send_reports || route->send == send_history)
            (void)json_array_append_new(paths, json_string(route->path));
    }
    response_json(request, "index", body);
    json_decref(body);
}

const struct route *
routes_find(struct evhttp_request *request)
{
    static const struct route file = {NULL, send_file, 0, 0, true};
    const char *path = routes_path(request);
    const struct route *route = routes;

    if (find_file(path) != NULL) return &file;
    while (route->path != NULL && strcmp(route->path, path) != 0)
        route++;
    return route;
}

/* evhttp_parse_query would end the key at its first zero byte. */
static bool
read_key(struct evhttp_request *request, struct buf *key)
{
    const char *query =
        evhttp_uri_get_query(evhttp_request_get_evhttp_uri(request));
    char *decoded;
    size_t size;

    if (query == NULL || strncmp(query, "name=", 5) != 0 ||
        strchr(query, '&') != NULL)
        return false;
    decoded = evhttp_uridecode(query + 5, 1, &size);
    if (decoded == NULL) return false;
    buf_must_add(key, decoded, size);
    free(decoded);
    return true;
}

bool
routes_prepare(const struct route *route, struct evhttp_request *request,
               struct observation *observation)
{
    observation->reports = route->reports;
    observation->ring_reports = route->ring_reports;
    return !(route->reports & REPORT_PLACEMENT) ||
           read_key(request, &observation->key);
}
