/*
 * What each node has on disk, by its INFO persistence: the log, the last
 * snapshot of it, and the values that are not in memory.
 */
#include "ctl/gather.h"
#include "ctl/table.h"

#include <time.h>

enum kind { INT, TEXT, BOOL, DECIMAL };

/* In JSON: name there, field of INFO. */
static const struct {
    const char *name, *field;
    enum kind kind;
} fields[] = {
    {"log", "aof_enabled", BOOL},
    {"policy", "log_fsync", TEXT},
    {"bytes", "aof_current_size", INT},
    {"live_bytes", "log_live_bytes", INT},
    {"segments", "log_segments", INT},
    {"write_amplification", "log_write_amplification", DECIMAL},
    {"last_sync_age_ms", "log_last_sync_age_ms", INT},
    {"unsynced_bytes", "log_unsynced_bytes", INT},
    {"sync_errors", "log_sync_errors", INT},
    {"missed_changes", "log_missed_changes", INT},
    {"disk_error", "log_error", TEXT},
    {"values", "disk_only_keys", INT},
    {"value_bytes", "disk_only_bytes", INT},
    {"unreadable_values", "disk_read_errors", INT},
    {"max_bytes", "disk_max_bytes", INT},
    {"full", "disk_full", BOOL},
    {"snapshots", "rdb_saves", INT},
    {"snapshot_time", "rdb_last_save_time", INT},
    {"snapshot_bytes", "log_snapshot_bytes", INT},
    {"snapshot_status", "rdb_last_bgsave_status", TEXT},
};

static bool
has_trouble(const redisReply *info)
{
    return value_info(info, "log_error").size > 0 ||
           value_info_int(info, "disk_full") > 0 ||
           bytes_equal(value_info(info, "rdb_last_bgsave_status"),
                       BYTES_LIT("err"));
}

static bool
is_well(const struct gather *gather)
{
    uint32_t i;

    for (i = 0; i < gather->count; i++) {
        if (has_trouble(gather->nodes[i].answer)) return false;
    }
    return gather->missing == 0;
}

static void
json_field(struct json *json, const redisReply *info, size_t at)
{
    struct bytes text = value_info(info, fields[at].field);
    char number[32] = "";

    switch (fields[at].kind) {
    case INT:
        json_int(json, fields[at].name, value_info_int(info, fields[at].field));
        break;
    case TEXT: json_bytes(json, fields[at].name, text); break;
    case BOOL:
        json_bool(json, fields[at].name,
                  value_info_int(info, fields[at].field) != 0);
        break;
    case DECIMAL:
        if (text.size < sizeof(number)) memcpy(number, text.data, text.size);
        json_decimal(json, fields[at].name, number);
        break;
    }
}

static void
write_json(const struct gather *gather, struct buf *out)
{
    struct json json;
    uint32_t i;
    size_t at;

    json_begin(&json, out, "disk");
    json_bool(&json, "ok", is_well(gather));
    json_open(&json, "nodes", '[');
    for (i = 0; i < gather->count; i++) {
        const redisReply *info = gather->nodes[i].answer;

        gather_json_lead(&json, &gather->nodes[i]);
        for (at = 0; info != NULL && at < ARRAY_LEN(fields); at++)
            json_field(&json, info, at);
        json_close(&json, '}');
    }
    json_close(&json, ']');
    json_finish(&json);
}

static void
put_size(struct table *table, const redisReply *info, const char *field)
{
    int64_t bytes = value_info_int(info, field);

    table_put(table, TABLE_PLAIN, "%s",
              bytes > 0 ? table_size(bytes).text : "-");
}

static void
put_log(struct table *table, const redisReply *info)
{
    int64_t size = value_info_int(info, "aof_current_size");
    int64_t live = value_info_int(info, "log_live_bytes");
    int64_t age_ms = value_info_int(info, "log_last_sync_age_ms");
    struct bytes policy = value_info(info, "log_fsync");
    struct bytes times = value_info(info, "log_write_amplification");
    bool is_there = policy.size > 0;

    if (is_there && value_info_int(info, "aof_enabled") == 0)
        policy = BYTES_LIT("values"); /* it is not read back */
    table_put(table, TABLE_PLAIN, "%.*s", is_there ? (int)policy.size : 3,
              is_there ? policy.data : "off");
    put_size(table, info, "aof_current_size");
    table_put(table, TABLE_PLAIN, "%s",
              table_share(live < size ? live : size, size).text);
    table_put(table, TABLE_PLAIN, "%lld",
              (long long)value_info_int(info, "log_segments"));
    table_put(table, TABLE_PLAIN, "%.*s", is_there ? (int)times.size : 1,
              is_there ? times.data : "-");
    table_put(table, TABLE_PLAIN, "%s",
              is_there && age_ms >= 0 ? table_age(age_ms / 1000).text : "-");
    table_put(table,
              value_info_int(info, "log_sync_errors") > 0 ? TABLE_BAD
                                                          : TABLE_PLAIN,
              "%lld", (long long)value_info_int(info, "log_sync_errors"));
}

static void
put_row(const struct gathered *node, int64_t now_s, struct table *table)
{
    const redisReply *info = node->answer;
    int64_t saved_s = value_info_int(info, "rdb_last_save_time");
    bool has_saved = value_info_int(info, "rdb_saves") > 0;

    table_put(table, TABLE_PLAIN, "%lld", (long long)node->number);
    table_put(table, TABLE_PLAIN, "%s", node->address);
    put_log(table, info);
    table_put(table, TABLE_PLAIN, "%lld",
              (long long)value_info_int(info, "disk_only_keys"));
    put_size(table, info, "disk_only_bytes");
    put_size(table, info, "disk_max_bytes");
    table_put(table, TABLE_PLAIN, "%s",
              has_saved ? table_age(now_s > saved_s ? now_s - saved_s : 0).text
                        : "-");
    put_size(table, info, "log_snapshot_bytes");
}

/* What is wrong, a line each. */
static void
put_troubles(const struct gathered *node, struct buf *out)
{
    const redisReply *info = node->answer;
    struct bytes error = value_info(info, "log_error");
    int64_t failed = value_info_int(info, "disk_read_errors");

    if (error.size > 0)
        buf_must_printf(out, "node %lld (%s): the log can't be written: %.*s\n",
                        (long long)node->number, node->address, (int)error.size,
                        error.data);
    if (value_info_int(info, "disk_full") > 0)
        buf_must_printf(
            out,
            "node %lld (%s): the log has reached disk-max-bytes, and no key "
            "can be evicted; raise the limit or delete keys\n",
            (long long)node->number, node->address);
    if (failed > 0)
        buf_must_printf(out,
                        "node %lld (%s): %lld reads of values have failed "
                        "since its start\n",
                        (long long)node->number, node->address,
                        (long long)failed);
    if (bytes_equal(value_info(info, "rdb_last_bgsave_status"),
                    BYTES_LIT("err")))
        buf_must_printf(out, "node %lld (%s): the last snapshot has failed\n",
                        (long long)node->number, node->address);
}

static int
write_disk(const struct ctl *ctl, const struct gather *gather, struct buf *out)
{
    static const char *const heads[] = {
        ">NODE",  "ADDRESS",    "LOG",       ">SIZE",    ">LIVE",
        ">FILES", ">WRITTEN",   ">SYNCED",   ">ERRORS",  ">VALUES",
        ">BYTES", ">MAX BYTES", ">SNAPSHOT", ">ITS SIZE"};
    int64_t now_s = (int64_t)time(NULL);
    int code = is_well(gather) ? CTL_OK : CTL_NEGATIVE;
    struct table table;
    uint32_t i;

    if (ctl->is_json) {
        write_json(gather, out);
        return code;
    }
    table_init(&table, heads, ARRAY_LEN(heads), ctl->has_color);
    for (i = 0; i < gather->count; i++) {
        if (gather->nodes[i].answer != NULL)
            put_row(&gather->nodes[i], now_s, &table);
    }
    table_write(&table, out);
    table_discard(&table);
    gather_put_missing(gather, out);
    for (i = 0; i < gather->count; i++) {
        if (gather->nodes[i].answer != NULL)
            put_troubles(&gather->nodes[i], out);
    }
    return code;
}

int
disk_run(struct ctl *ctl)
{
    return gather_tell(ctl, 2, (const char *[]){"INFO", "persistence"},
                       write_disk);
}
