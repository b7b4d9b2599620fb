/*
 * A denial that repeats one of the newest entries within a minute is counted
 * there, and moves it to the front.
 */
#include "redis/command/acl/denials.h"

#include "base/memory.h"
#include "redis/command/server/admin.h"
#include "redis/command/server/connection/client_line.h"
#include "redis/command/server/ring/view.h"

enum {
    GROUP_ENTRIES = 10,
    GROUP_MS = 60 * 1000,
    TEXT_MAX = 1024, /* longer names and client lines are cut */
};

struct denial {
    struct denial *newer, *older;
    struct denial_facts facts; /* its bytes follow the structure */
    struct buf client;         /* the CLIENT LIST line of the last one */
    uint64_t id, serial, count;
    int64_t created_ms, updated_ms;
};

static void
unlink_entry(struct denials *log, struct denial *entry)
{
    *(entry->newer != NULL ? &entry->newer->older : &log->newest) =
        entry->older;
    *(entry->older != NULL ? &entry->older->newer : &log->oldest) =
        entry->newer;
    log->count--;
}

static void
push_entry(struct denials *log, struct denial *entry)
{
    entry->newer = NULL;
    entry->older = log->newest;
    *(log->newest != NULL ? &log->newest->newer : &log->oldest) = entry;
    log->newest = entry;
    log->count++;
}

void
denials_trim(struct denials *log, uint64_t most)
{
    struct denial *entry, *newer;

    lock_take(&log->lock);
    for (entry = log->oldest; entry != NULL && log->count > most;
         entry = newer) {
        newer = entry->newer;
        unlink_entry(log, entry);
        buf_deinit(&entry->client);
        mem_free(entry);
    }
    lock_drop(&log->lock);
}

static struct denial *
find_same(const struct denials *log, const struct denial_facts *facts,
          int64_t wall_ms)
{
    struct denial *entry = log->newest;
    uint32_t i;

    for (i = 0; i < GROUP_ENTRIES && entry != NULL; i++, entry = entry->older) {
        if (wall_ms - entry->updated_ms <= GROUP_MS &&
            strcmp(entry->facts.reason, facts->reason) == 0 &&
            strcmp(entry->facts.context, facts->context) == 0 &&
            bytes_equal(entry->facts.object, facts->object) &&
            bytes_equal(entry->facts.user, facts->user))
            return entry;
    }
    return NULL;
}

static struct denial *
new_entry(struct denials *log, const struct denial_facts *facts,
          int64_t wall_ms)
{
    struct bytes object = facts->object, user = facts->user;
    struct denial *entry =
        mem_must_zero(sizeof(*entry) + object.size + user.size);
    char *text = (char *)(entry + 1);

    if (object.size > 0) memcpy(text, object.data, object.size);
    if (user.size > 0) memcpy(text + object.size, user.data, user.size);
    entry->facts = *facts;
    entry->facts.object.data = text;
    entry->facts.user.data = text + object.size;
    entry->id = log->next_id++;
    entry->serial = view_next_serial(&log->last_serial, wall_ms);
    entry->created_ms = wall_ms;
    return entry;
}

void
denials_add(const struct cmd_call *call, const struct denial_facts *facts)
{
    struct cmd_shared *shared = call->env->shared;
    struct denials *log = &shared->denials;
    struct denial_facts cut = *facts;
    struct denial *entry;
    struct buf line = {0};

    cut.object.size = min_u64(cut.object.size, TEXT_MAX);
    cut.user.size = min_u64(cut.user.size, TEXT_MAX);
    client_line(call->client, call->env->now_ms, &line);
    lock_take(&log->lock);
    entry = find_same(log, &cut, call->wall_ms);
    if (entry != NULL)
        unlink_entry(log, entry);
    else
        entry = new_entry(log, &cut, call->wall_ms);
    entry->count++;
    entry->updated_ms = call->wall_ms;
    entry->client.used = 0;
    buf_must_add(&entry->client, line.data, min_u64(line.used, TEXT_MAX));
    push_entry(log, entry);
    lock_drop(&log->lock);
    buf_deinit(&line);
    denials_trim(
        log, (uint64_t)settings_int(shared->settings, SETTING_ACLLOG_MAX_LEN));
}

static void
put_text(struct reply *reply, const char *name, struct bytes value)
{
    reply_bulk_str(reply, name);
    reply_bulk(reply, value);
}

static void
put_entry(const struct cmd_call *call, const struct denial *entry)
{
    struct reply *reply = call->reply;
    int64_t age_ms = call->wall_ms - entry->updated_ms, id = (int64_t)entry->id;

    if (view_is_part(call)) {
        reply_int(reply, entry->updated_ms);
        id = view_entry_id(call, entry->serial);
    }
    reply_map(reply, 10);
    admin_pair_int(reply, "count", (int64_t)entry->count);
    put_text(reply, "reason", bytes_str(entry->facts.reason));
    put_text(reply, "context", bytes_str(entry->facts.context));
    put_text(reply, "object", entry->facts.object);
    put_text(reply, "username", entry->facts.user);
    reply_bulk_str(reply, "age-seconds");
    reply_double(reply, age_ms > 0 ? (double)age_ms / 1000 : 0);
    put_text(reply, "client-info", buf_bytes(&entry->client));
    admin_pair_int(reply, "entry-id", id);
    admin_pair_int(reply, "timestamp-created", entry->created_ms);
    admin_pair_int(reply, "timestamp-last-updated", entry->updated_ms);
}

void
denials_reply(struct cmd_call *call, uint64_t most)
{
    struct denials *log = &call->env->shared->denials;
    const struct denial *entry;
    uint64_t count;

    lock_take(&log->lock);
    count = view_begin_log(call, most, log->count);
    for (entry = log->newest; count > 0; entry = entry->older, count--)
        put_entry(call, entry);
    lock_drop(&log->lock);
}
