/*
 * walk() follows a metric's source through the reports. It collects labels on
 * the way down, and writes a sample wherever the path ends.
 */
#include "system/admin/prometheus.h"

#include "base/number.h"
#include "system/admin/metric_table.h"

#include <stdio.h>

struct writer {
    const struct metric *metric;
    struct buf *out;
    struct buf labels; /* each is preceded by a comma */
    bool has_header, is_openmetrics;
};

static json_t *
member(const json_t *object, const char *name, size_t size)
{
    char key[64];

    (void)snprintf(key, sizeof(key), "%.*s", (int)size, name);
    return json_object_get(object, key);
}

static void
put_number(struct buf *out, double value)
{
    char text[64];
    size_t size = number_format_double(text, value);

    buf_must_add(out, text, size);
}

static void
add_label(struct buf *labels, struct bytes name, const char *value)
{
    buf_must_printf(labels, ",%.*s=\"", (int)name.size, name.data);
    for (; *value != '\0'; value++) {
        if (strchr("\\\"\n", *value) != NULL) buf_must_add(labels, "\\", 1);
        buf_must_add(labels, *value == '\n' ? "n" : value, 1);
    }
    buf_must_add(labels, "\"", 1);
}

/* OpenMetrics names a counter's family without _total. Its summaries have
 * quantiles up to 1, but redis_exporter's are percentages. */
static void
put_header(struct writer *writer)
{
    static const char *const types[] = {[COUNTER] = "counter",
                                        [GAUGE] = "gauge",
                                        [SUMMARY] = "summary",
                                        [HISTOGRAM] = "histogram"};
    const struct metric *metric = writer->metric;
    const char *type = types[metric->type];
    int size = (int)strlen(metric->name);

    if (writer->is_openmetrics && metric->type == COUNTER)
        size -= (int)strlen("_total");
    if (writer->is_openmetrics && metric->type == SUMMARY) type = types[GAUGE];
    buf_must_printf(writer->out, "# HELP %.*s %s\n# TYPE %.*s %s\n", size,
                    metric->name, metric->help, size, metric->name, type);
    writer->has_header = true;
}

static void
put_sample(struct writer *writer, const char *suffix, double value)
{
    const struct metric *metric = writer->metric;
    struct bytes labels = buf_rest(&writer->labels, 1);
    struct buf *out = writer->out;

    if (!writer->has_header) put_header(writer);
    buf_must_printf(out, "%s%s", metric->name, suffix);
    if (labels.size > 0)
        buf_must_printf(out, "{%.*s}", (int)labels.size, labels.data);
    buf_must_add(out, " ", 1);
    put_number(out, value);
    buf_must_add(out, "\n", 1);
}

static void
put_bucket(struct writer *writer, const char *bound, double count)
{
    size_t kept = writer->labels.used;

    add_label(&writer->labels, BYTES_LIT("le"), bound);
    put_sample(writer, "_bucket", count);
    writer->labels.used = kept;
}

static void
put_histogram(struct writer *writer, json_t *histogram)
{
    double calls = json_number_value(json_object_get(histogram, "calls"));
    double usec = json_number_value(json_object_get(histogram, "usec"));
    double divisor = writer->metric->divisor;
    const char *name;
    json_t *count;

    json_object_foreach(histogram, name, count) {
        const char *digits = strncmp(name, "le_", 3) == 0 ? name + 3 : name;
        char text[32];
        int64_t bound;

        if (!number_parse_int(bytes_str(digits), &bound)) continue;
        (void)snprintf(text, sizeof(text), "%.10g", (double)bound / divisor);
        put_bucket(writer, text, json_number_value(count));
        /* Other workers went on counting while the report was written. */
        if (json_number_value(count) > calls) calls = json_number_value(count);
    }
    put_bucket(writer, "+Inf", calls);
    put_sample(writer, "_sum", usec / divisor);
    put_sample(writer, "_count", calls);
}

static void
put_value(struct writer *writer, json_t *value)
{
    if (writer->metric->type == HISTOGRAM) {
        put_histogram(writer, value);
    } else if (json_is_number(value)) {
        put_sample(writer, "",
                   json_number_value(value) / writer->metric->divisor);
    } else if (json_is_boolean(value) || json_is_object(value)) {
        put_sample(writer, "", json_is_false(value) ? 0 : 1);
    }
}

/* Add the labels of "{a=path,b=path}"; `step` points at its brace. */
static void
add_field_labels(struct buf *labels, const char *step, const json_t *object)
{
    while (*step != '}') {
        struct bytes name = {step + 1, strcspn(step + 1, "=")};
        const json_t *value = object;
        const char *text;
        char digits[NUMBER_INT_ROOM] = "";

        step = name.data + name.size;
        do {
            size_t size = strcspn(++step, ".,}");

            value = member(value, step, size);
            step += size;
        } while (*step == '.');
        if (json_is_integer(value))
            (void)number_format_int(digits, json_integer_value(value));
        text = json_string_value(value);
        add_label(labels, name, text != NULL ? text : digits);
    }
}

static void walk(struct writer *writer, json_t *at, const char *path);

static void
walk_elements(struct writer *writer, json_t *at, const char *step,
              const char *rest)
{
    size_t count = json_is_array(at) ? json_array_size(at) : 1;
    size_t kept = writer->labels.used, i;

    for (i = 0; i < count; i++) {
        json_t *object = json_is_array(at) ? json_array_get(at, i) : at;

        add_field_labels(&writer->labels, step, object);
        walk(writer, object, rest);
        writer->labels.used = kept;
    }
}

static void
walk_members(struct writer *writer, json_t *at, const char *step,
             const char *rest)
{
    size_t prefix = strcspn(step, "{"), kept = writer->labels.used;
    struct bytes label = {step + prefix + 1, strcspn(step + prefix + 1, "}")};
    const char *name;
    json_t *value;

    json_object_foreach(at, name, value) {
        if (strncmp(name, step, prefix) != 0) continue;
        add_label(&writer->labels, label, name + prefix);
        walk(writer, value, rest);
        writer->labels.used = kept;
    }
}

static void
walk(struct writer *writer, json_t *at, const char *path)
{
    size_t size = strcspn(path, "/"), equals = strcspn(path, "=");
    const char *rest = path + size + (path[size] == '/');
    const char *text;

    if (at == NULL) return;
    if (size == 0) {
        put_value(writer, at);
    } else if (path[size - 1] == '}' && equals < size) {
        walk_elements(writer, at, path, rest);
    } else if (path[size - 1] == '}') {
        walk_members(writer, at, path, rest);
    } else if (equals >= size) {
        walk(writer, member(at, path, size), rest);
    } else {
        text = json_string_value(member(at, path, equals));
        if (text != NULL)
            put_sample(writer, "", strcmp(text, path + equals + 1) == 0);
    }
}

/* LATENCY HISTOGRAM has no sums, so take them from INFO commandstats. */
static void
complete_histograms(const json_t *reports)
{
    const json_t *stats =
        json_object_get(json_object_get(reports, "info"), "commandstats");
    json_t *commands = json_object_get(reports, "latency"), *command;
    const char *name;

    json_object_foreach(commands, name, command) {
        char key[80];

        (void)snprintf(key, sizeof(key), "cmdstat_%s", name);
        (void)json_object_set(
            json_object_get(command, "histogram_usec"), "usec",
            json_object_get(json_object_get(stats, key), "usec"));
    }
}

static double
number_in(const json_t *object, const char *name)
{
    return json_number_value(json_object_get(object, name));
}

static void
derive_job_progress(json_t *jobs)
{
    double done = number_in(jobs, "slots_done");
    double left = number_in(jobs, "slots_left");
    double rate = number_in(jobs, "bytes_per_s");
    double eta_s = rate > 0 ? number_in(jobs, "bytes_left") / rate : 0;

    if (left <= 0 || done < 0) return;
    (void)json_object_set_new(jobs, "ratio", json_real(done / (done + left)));
    if (rate > 0) (void)json_object_set_new(jobs, "eta_s", json_real(eta_s));
}

/* Turn times that are relative to the report into Unix times. */
static void
derive_timestamps(const json_t *reports)
{
    const json_t *info = json_object_get(reports, "info");
    json_t *repair = json_object_get(reports, "repair");
    json_t *tls = json_object_get(info, "tls");
    json_t *life_s = json_object_get(tls, "tls_cert_expires_in_seconds");
    double ago_s = number_in(repair, "last_round_ago_ms") / 1e3;
    double now_s =
        number_in(json_object_get(info, "server"), "server_time_usec") / 1e6;

    (void)json_object_set_new(repair, "last_round_s",
                              json_real(ago_s < 0 ? 0 : now_s - ago_s));
    if (life_s == NULL) return;
    (void)json_object_set_new(tls, "expiry_s",
                              json_real(now_s + json_number_value(life_s)));
}

/* A code can occur several times, but a series only once. */
static void
derive_finding_codes(json_t *status)
{
    const json_t *findings = json_object_get(status, "findings");
    json_t *codes = json_object();

    for (size_t i = 0; i < json_array_size(findings); i++) {
        const char *code = json_string_value(
            json_object_get(json_array_get(findings, i), "code"));

        if (code != NULL) (void)json_object_set_new(codes, code, json_true());
    }
    (void)json_object_set_new(status, "finding_codes", codes);
}

void
prometheus_write(json_t *reports, bool is_openmetrics, struct buf *out)
{
    struct writer writer = {
        .metric = metric_table, .out = out, .is_openmetrics = is_openmetrics};

    complete_histograms(reports);
    derive_job_progress(json_object_get(reports, "jobs"));
    derive_timestamps(reports);
    derive_finding_codes(json_object_get(reports, "status"));
    for (; writer.metric->name != NULL; writer.metric++) {
        writer.has_header = false;
        walk(&writer, reports, writer.metric->source);
    }
    if (is_openmetrics) buf_must_printf(out, "# EOF\n");
    buf_deinit(&writer.labels);
}
