#include "ctl/migrate/tally.h"

#include <inttypes.h>

uint64_t
tally_keys(const struct tally *tally)
{
    uint64_t total = 0;
    uint32_t type;

    for (type = 0; type < ARRAY_LEN(tally->keys); type++)
        total += tally->keys[type];
    return total;
}

void
tally_write(const struct tally *tally, struct buf *out)
{
    uint64_t total = tally_keys(tally);
    const char *separator = " (";
    uint32_t type;

    buf_must_printf(out, "%" PRIu64 " key%s", total, total == 1 ? "" : "s");
    for (type = 0; type < ARRAY_LEN(tally->keys); type++) {
        if (tally->keys[type] == 0) continue;
        buf_must_printf(out, "%s%" PRIu64 " %s", separator, tally->keys[type],
                        value_type_name(type));
        separator = ", ";
    }
    if (total > 0) buf_must_printf(out, ")");
    if (tally->libraries > 0) {
        buf_must_printf(out, " and %" PRIu64 " function librar%s",
                        tally->libraries, tally->libraries == 1 ? "y" : "ies");
    }
}

void
tally_json(const struct tally *tally, struct json *json)
{
    uint32_t type;

    json_int(json, "keys", (int64_t)tally_keys(tally));
    json_open(json, "types", '{');
    for (type = 0; type < ARRAY_LEN(tally->keys); type++) {
        if (type == TYPE_BYTES || (type > TYPE_BYTES && tally->keys[type] == 0))
            continue;
        json_int(json, value_type_name(type), (int64_t)tally->keys[type]);
    }
    json_close(json, '}');
    json_int(json, "libraries", (int64_t)tally->libraries);
}
