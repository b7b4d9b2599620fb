/*
 * Failed logins, keys and channels are left out: their names are text that
 * any stranger or end user chooses.
 */
#include "ctl/status/status_refusals.h"

#include "base/ascii.h"
#include "base/number.h"
#include "ctl/table.h"

#include <ctype.h>
#include <stdlib.h>

enum { RECENT_S = 3600, KINDS_MAX = 64, NOTES_MAX = 5, NAME_BYTES = 64 };

/* The entries of all nodes with one user, reason and object. */
struct refusal {
    char user[NAME_BYTES], object[NAME_BYTES];
    bool is_database; /* the object is a database, or a command in one */
    int64_t count, age_s;
};

struct refusals {
    struct refusal all[KINDS_MAX];
    size_t count;
};

/* Libraries and exporters try these, and work without them. kula-ctl and the
 * console try KULA commands, CLIENT INFO and ACL LOG, and report what they
 * need. */
static bool
is_probe(const char *command)
{
    static const char *const starts[] = {
        "config|get",  "client|set", "client|id", "client|maint_notifications",
        "cluster|",    "sentinel",   "latency|",  "slowlog|get",
        "module|list", "ft._list",   "kula.",     "acl|log",
        "ping",        "client|info"};

    for (size_t i = 0; i < ARRAY_LEN(starts); i++) {
        if (ascii_starts_with(bytes_str(command), starts[i])) return true;
    }
    return false;
}

static void
copy_name(const char *name, char out[NAME_BYTES])
{
    size_t i;

    for (i = 0; i + 1 < NAME_BYTES && name[i] != '\0'; i++)
        out[i] = name[i] > ' ' && name[i] < 0x7f ? name[i] : '?';
    out[i] = '\0';
}

static void
add_entry(struct refusals *refusals, const redisReply *entry)
{
    struct refusal new = {
        .is_database = value_is(entry, "reason", "database"),
        .count = value_int(entry, "count"),
        .age_s = strtoll(value_text(entry, "age-seconds"), NULL, 10)};

    copy_name(value_text(entry, "username"), new.user);
    copy_name(value_text(entry, "object"), new.object);
    if ((!new.is_database && !value_is(entry, "reason", "command")) ||
        new.age_s >= RECENT_S || is_probe(new.object))
        return;
    for (size_t i = 0; i < refusals->count; i++) {
        struct refusal *old = &refusals->all[i];

        if (old->is_database != new.is_database ||
            strcmp(old->user, new.user) != 0 ||
            strcmp(old->object, new.object) != 0)
            continue;
        old->count += new.count;
        if (new.age_s < old->age_s) old->age_s = new.age_s;
        return;
    }
    if (refusals->count < KINDS_MAX) refusals->all[refusals->count++] = new;
}

static void
collect(const struct gather *gather, const struct ctl *ctl,
        struct refusals *refusals)
{
    for (uint32_t i = 0; i < gather->count; i++) {
        struct gathered node = gather->nodes[i];

        if (node.answer == NULL) continue;
        node.answer = NULL;
        gather_ask(&node, ctl, 3, (const char *[]){"ACL", "LOG", "1000"});
        /* Users are ring-wide, so the others would only log a refusal too. */
        if (node.answer == NULL && node.code == CTL_NO_AUTH) return;
        for (size_t k = 0; k < value_count(node.answer); k++)
            add_entry(refusals, value_at(node.answer, k));
        freeReplyObject(node.answer);
    }
}

static int
by_count(const void *a, const void *b)
{
    const struct refusal *one = a, *other = b;

    return (one->count < other->count) - (one->count > other->count);
}

/* A rule from ACL SETUSER would vanish when the user's line next changes. */
static void
put_cure(const struct refusal *refusal, bool has_ring_file, struct buf *out)
{
    const char *rules =
        has_ring_file ? "the user's line in the ring file" : "the user's rules";

    if (refusal->is_database)
        buf_must_printf(
            out, "Give the program a database that db= allows in %s.", rules);
    else if (!strcmp(refusal->object, "flushdb"))
        buf_must_printf(out,
                        "To let it clear a cache, keep only that cache in "
                        "database 1, and add '(db=1 +flushdb)' to %s.",
                        rules);
    else if (!strcmp(refusal->object, "config|set"))
        buf_must_printf(out, "Make the setting yourself; most programs want "
                             "notify-keyspace-events.");
    else
        buf_must_printf(out, "If it should be allowed, add '+%s' to %s.",
                        refusal->object, rules);
}

static void
put_refusal(const struct refusal *refusal, struct buf *out)
{
    int64_t number;
    bool is_number = number_parse_int(bytes_str(refusal->object), &number);

    buf_must_printf(out, "User %s was refused %s", refusal->user,
                    is_number ? "database " : "");
    for (const char *at = refusal->object; *at != '\0'; at++)
        buf_must_printf(out, "%c", *at == '|' ? ' ' : toupper(*at));
    buf_must_printf(out, "%s (%lld time%s, last %s ago). ",
                    refusal->is_database && !is_number ? " in a database" : "",
                    (long long)refusal->count, refusal->count == 1 ? "" : "s",
                    table_age(refusal->age_s).text);
}

void
status_refusals_report(const struct gather *gather, const struct ctl *ctl,
                       void (*note)(void *self, struct bytes text), void *self)
{
    struct refusals refusals = {0};
    struct buf text = {0};

    collect(gather, ctl, &refusals);
    qsort(refusals.all, refusals.count, sizeof(refusals.all[0]), by_count);
    for (size_t i = 0; i < min_u64(refusals.count, NOTES_MAX); i++) {
        text.used = 0;
        put_refusal(&refusals.all[i], &text);
        put_cure(&refusals.all[i], ctl->ring_authority != NULL, &text);
        if (i + 1 == NOTES_MAX && refusals.count > NOTES_MAX)
            buf_must_printf(&text, " ACL LOG has further refusals.");
        note(self, buf_bytes(&text));
    }
    buf_deinit(&text);
}
