#include "ctl/migrate/key_list.h"

#include "base/hash.h"
#include "base/memory.h"
#include "ctl/migrate/meter.h"
#include "ctl/segment.h"

#include <inttypes.h>
#include <stdio.h>

enum { PRINTED_NAME_BYTES = 256, KEY_OVERHEAD = 64 };

uint64_t
key_name_hash(struct key_name key)
{
    return hash_mix(hash_plain(key.name), key.db);
}

bool
key_name_equal(struct key_name a, struct key_name b)
{
    return a.db == b.db && bytes_equal(a.name, b.name);
}

void
key_list_add(struct key_list *list, struct key_name key)
{
    if (list->count == list->room) {
        list->room = 2 * list->room + 16;
        list->keys = mem_must_array(list->keys, list->room, sizeof(key));
    }
    key.name.data =
        mem_must_text(key.name.size > 0 ? key.name.data : "", key.name.size);
    list->keys[list->count++] = key;
    list->bytes += key.name.size + KEY_OVERHEAD;
}

void
key_list_clear(struct key_list *list)
{
    while (list->count > 0)
        mem_free((void *)(uintptr_t)list->keys[--list->count].name.data);
    list->bytes = 0;
}

void
key_list_deinit(struct key_list *list)
{
    key_list_clear(list);
    mem_free(list->keys);
}

bool
key_report_add(struct key_report *report, const char *what, struct key_name key,
               const char *reason)
{
    struct key_list *listed = &report->listed;
    struct buf name = {0};
    uint32_t i;

    for (i = 0; i < listed->count; i++) {
        if (key_name_equal(listed->keys[i], key)) return false;
    }
    report->total++;
    if (listed->count < KEY_REPORT_MAX) {
        report->reasons[listed->count] = mem_must_text(reason, strlen(reason));
        key_list_add(listed, key);
    }
    if (report->printed_max > 0 && report->total > report->printed_max)
        return true;
    segment_put_key(&name, key.name, PRINTED_NAME_BYTES);
    meter_note("%s key %.*s in database %" PRIu64 ": %s", what, (int)name.used,
               name.data, key.db, reason);
    buf_deinit(&name);
    return true;
}

void
key_report_json(const struct key_report *report, struct json *json,
                const char *name)
{
    char list_name[64];
    uint32_t i;

    json_int(json, name, (int64_t)report->total);
    (void)snprintf(list_name, sizeof(list_name), "%s_keys", name);
    json_open(json, list_name, '[');
    for (i = 0; i < report->listed.count; i++) {
        json_open(json, NULL, '{');
        json_int(json, "db", (int64_t)report->listed.keys[i].db);
        json_bytes(json, "key", report->listed.keys[i].name);
        json_text(json, "reason", report->reasons[i]);
        json_close(json, '}');
    }
    json_close(json, ']');
}

void
key_report_deinit(struct key_report *report)
{
    uint32_t i;

    for (i = 0; i < report->listed.count; i++)
        mem_free(report->reasons[i]);
    key_list_deinit(&report->listed);
}
