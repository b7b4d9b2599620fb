/*
 * Three lists, newest first. Copying the arguments happens outside the lock;
 * what falls off the end is freed by whoever adds.
 */
#include "redis/command/server/stats/slowlog.h"

#include "base/lock.h"
#include "base/memory.h"
#include "base/number.h"
#include "redis/command/server/admin.h"
#include "redis/command/server/ring/view.h"

#include <stdio.h>

enum { ARGS_MAX = 32, ARG_BYTES_MAX = 128, ARG_NOTE_BYTES = 40 };

struct entry {
    struct entry *newer, *older;
    int64_t id, wall_s;
    uint64_t serial, turn_us; /* for merging the logs of a ring */
    uint64_t amount;          /* microseconds or bytes */
    char address[112];
    char *client_name; /* owned */
    uint32_t arg_count;
    struct {
        char *text; /* owned */
        size_t size;
    } args[ARGS_MAX];
};

struct history {
    struct lock lock;
    struct entry *newest, *oldest;
    uint64_t count, last_serial;
    int64_t next_id;
};

enum kind { SLOW, LARGE_REQUEST, LARGE_REPLY, KIND_COUNT };

static const struct {
    const char *name;
    enum setting threshold, length;
} kinds[KIND_COUNT] = {
    {"slow", SETTING_SLOWLOG_LOG_SLOWER_THAN, SETTING_SLOWLOG_MAX_LEN},
    {"large-request", SETTING_COMMANDLOG_REQUEST_LARGER_THAN,
     SETTING_COMMANDLOG_LARGE_REQUEST_MAX_LEN},
    {"large-reply", SETTING_COMMANDLOG_REPLY_LARGER_THAN,
     SETTING_COMMANDLOG_LARGE_REPLY_MAX_LEN},
};

struct slowlog {
    struct history histories[KIND_COUNT];
};

struct slowlog *
slowlog_new(void)
{
    return mem_must_zero(sizeof(struct slowlog));
}

static void
entry_free(struct entry *entry)
{
    uint32_t i;

    for (i = 0; i < entry->arg_count; i++)
        mem_free(entry->args[i].text);
    mem_free(entry->client_name);
    mem_free(entry);
}

static void
list_free(struct entry *entry)
{
    while (entry != NULL) {
        struct entry *older = entry->older;

        entry_free(entry);
        entry = older;
    }
}

void
slowlog_free(struct slowlog *slowlog)
{
    uint32_t i;

    if (slowlog == NULL) return;
    for (i = 0; i < KIND_COUNT; i++)
        list_free(slowlog->histories[i].newest);
    mem_free(slowlog);
}

static void
keep_arg(struct entry *entry, struct bytes arg)
{
    size_t size = min_u64(arg.size, ARG_BYTES_MAX);
    char *text = mem_must(ARG_BYTES_MAX + ARG_NOTE_BYTES);

    if (size > 0) memcpy(text, arg.data, size);
    if (arg.size > size) {
        size += (size_t)snprintf(text + size, ARG_NOTE_BYTES,
                                 "... (%zu more bytes)", arg.size - size);
    }
    entry->args[entry->arg_count].text = text;
    entry->args[entry->arg_count++].size = size;
}

bool
slowlog_is_secret(const struct cmd_call *call, uint32_t at)
{
    const char *name = call->spec->name;
    uint32_t i;

    if (!strcmp(name, "auth")) return at >= 1;
    if (!strcmp(name, "acl|setuser") || !strcmp(name, "acl|getuser") ||
        !strcmp(name, "acl|deluser"))
        return at >= 2;
    if (!strcmp(name, "hello")) {
        for (i = at > 2 ? at - 2 : 1; i < at; i++) {
            if (i >= 2 && cmd_arg_is(call, i, "auth")) return true;
        }
        return false;
    }
    if (!strcmp(name, "migrate")) {
        return (at >= 7 && (cmd_arg_is(call, at - 1, "auth") ||
                            cmd_arg_is(call, at - 1, "auth2"))) ||
               (at >= 8 && cmd_arg_is(call, at - 2, "auth2"));
    }
    if (!strcmp(name, "config|set") && at >= 3 && at % 2 == 1) {
        return cmd_arg_is(call, at - 1, "requirepass") ||
               cmd_arg_is(call, at - 1, "sentinel-requirepass") ||
               cmd_arg_is(call, at - 1, "ring-secret") ||
               cmd_arg_is(call, at - 1, "masterauth") ||
               cmd_arg_is(call, at - 1, "masteruser") ||
               cmd_arg_is(call, at - 1, "tls-key-file-pass") ||
               cmd_arg_is(call, at - 1, "tls-client-key-file-pass");
    }
    return false;
}

static struct entry *
entry_new(const struct cmd_call *call, uint64_t amount)
{
    struct entry *entry = mem_must_zero(sizeof(*entry));
    const struct client *client = call->client;
    uint32_t shown = call->arg_count, i;
    char note[ARG_NOTE_BYTES];

    entry->wall_s = call->wall_ms / 1000;
    entry->turn_us = call->env->wall_us;
    entry->amount = amount;
    memcpy(entry->address, client->address, sizeof(entry->address));
    if (client->name != NULL) {
        entry->client_name = mem_must_text(client->name, strlen(client->name));
    }
    if (shown > ARGS_MAX) shown = ARGS_MAX - 1;
    for (i = 0; i < shown; i++) {
        keep_arg(entry, slowlog_is_secret(call, i) ? BYTES_LIT("(redacted)")
                                                   : call->args[i]);
    }
    if (shown < call->arg_count) {
        (void)snprintf(note, sizeof(note), "... (%u more arguments)",
                       call->arg_count - shown);
        keep_arg(entry, bytes_str(note));
    }
    return entry;
}

static struct entry *
cut_to(struct history *history, uint64_t most)
{
    struct entry *dropped = NULL;

    while (history->count > most) {
        struct entry *entry = history->oldest;

        ASSERT(entry != NULL);
        history->oldest = entry->newer;
        if (entry->newer != NULL) {
            entry->newer->older = NULL;
        } else {
            history->newest = NULL;
        }
        entry->older = dropped;
        dropped = entry;
        history->count--;
    }
    return dropped;
}

static void
note(const struct cmd_call *call, enum kind kind, uint64_t amount)
{
    const struct cmd_shared *shared = call->env->shared;
    int64_t least = settings_int(shared->settings, kinds[kind].threshold);
    int64_t most = settings_int(shared->settings, kinds[kind].length);
    struct entry *entry, *dropped;
    struct history *history;

    if (least < 0 || amount < (uint64_t)least) return;
    if (shared->slowlog == NULL || call->spec == NULL ||
        call->spec->flags & CMD_SKIP_SLOWLOG) {
        return;
    }
    history = &shared->slowlog->histories[kind];
    entry = entry_new(call, amount);
    lock_take(&history->lock);
    entry->id = history->next_id++;
    entry->serial = view_next_serial(&history->last_serial, call->wall_ms);
    entry->older = history->newest;
    if (history->newest != NULL) {
        history->newest->newer = entry;
    } else {
        history->oldest = entry;
    }
    history->newest = entry;
    history->count++;
    dropped = cut_to(history, most > 0 ? (uint64_t)most : 0);
    lock_drop(&history->lock);
    list_free(dropped);
}

void
slowlog_note(struct cmd_call *call, uint64_t duration_us)
{
    note(call, SLOW, duration_us);
}

NOINLINE void
slowlog_note_large(const struct cmd_call *call, uint64_t request_bytes,
                   uint64_t reply_bytes)
{
    if (request_bytes > 0) note(call, LARGE_REQUEST, request_bytes);
    if (reply_bytes > 0) note(call, LARGE_REPLY, reply_bytes);
}

static void
reply_entry(const struct cmd_call *call, const struct entry *entry)
{
    struct reply *reply = call->reply;
    int64_t id = entry->id;
    uint32_t i;

    if (view_is_part(call)) {
        reply_int(reply, (int64_t)entry->turn_us);
        id = view_entry_id(call, entry->serial);
    }
    reply_array(reply, 6);
    reply_int(reply, id);
    reply_int(reply, entry->wall_s);
    reply_int(reply, (int64_t)entry->amount);
    reply_array(reply, entry->arg_count);
    for (i = 0; i < entry->arg_count; i++) {
        reply_bulk(reply, bytes_of(entry->args[i].text, entry->args[i].size));
    }
    reply_bulk_str(reply, entry->address);
    reply_bulk_str(reply, entry->client_name ? entry->client_name : "");
}

/* ---- SLOWLOG and COMMANDLOG ---- */

static struct history *
history_of(const struct cmd_call *call, enum kind kind)
{
    return &call->env->shared->slowlog->histories[kind];
}

/* Return the history that the last argument names, or NULL after an error. */
static struct history *
named_history(struct cmd_call *call)
{
    uint32_t i;

    for (i = 0; i < KIND_COUNT; i++) {
        if (cmd_arg_is(call, call->arg_count - 1, kinds[i].name))
            return history_of(call, (enum kind)i);
    }
    reply_error(call->reply, "ERR type should be one of the following: slow, "
                             "large-request, large-reply");
    return NULL;
}

static bool
parse_count(struct cmd_call *call, int64_t *count)
{
    if (number_parse_int(call->args[2], count) && *count >= -1) return true;
    reply_error(call->reply, "ERR count should be greater than or equal to -1");
    return false;
}

static void
reply_entries(const struct cmd_call *call, struct history *history,
              int64_t wanted)
{
    const struct entry *entry;
    uint64_t count;

    lock_take(&history->lock);
    count = view_begin_log(call, (uint64_t)wanted, history->count);
    for (entry = history->newest; count > 0; entry = entry->older, count--)
        reply_entry(call, entry);
    lock_drop(&history->lock);
}

static void
reply_length(struct reply *reply, struct history *history)
{
    uint64_t count;

    lock_take(&history->lock);
    count = history->count;
    lock_drop(&history->lock);
    reply_int(reply, (int64_t)count);
}

static void
reset(struct reply *reply, struct history *history)
{
    struct entry *dropped;

    lock_take(&history->lock);
    dropped = cut_to(history, 0);
    lock_drop(&history->lock);
    list_free(dropped);
    reply_ok(reply);
}

/* SLOWLOG GET [count] */
void
admin_slowlog_get(struct cmd_call *call)
{
    int64_t count = 10;

    if (call->arg_count > 3) {
        admin_usage_error(call);
    } else if (call->arg_count == 2 || parse_count(call, &count)) {
        reply_entries(call, history_of(call, SLOW), count);
    }
}

void
admin_slowlog_len(struct cmd_call *call)
{
    reply_length(call->reply, history_of(call, SLOW));
}

void
admin_slowlog_reset(struct cmd_call *call)
{
    reset(call->reply, history_of(call, SLOW));
}

/* COMMANDLOG GET count type */
void
admin_commandlog_get(struct cmd_call *call)
{
    int64_t count;
    struct history *history =
        parse_count(call, &count) ? named_history(call) : NULL;

    if (history != NULL) reply_entries(call, history, count);
}

void
admin_commandlog_len(struct cmd_call *call)
{
    struct history *history = named_history(call);

    if (history != NULL) reply_length(call->reply, history);
}

void
admin_commandlog_reset(struct cmd_call *call)
{
    struct history *history = named_history(call);

    if (history != NULL) reset(call->reply, history);
}
