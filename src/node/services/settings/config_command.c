/*
 * KULA.CONFIG LIST | SET name value [name value ...] | UNSET name [name ...]
 *
 * SET validates all values and then publishes them together. Every node,
 * including this one, applies them on its next tick after they arrive.
 */
#include "base/err.h"
#include "base/memory.h"
#include "config/derived.h"
#include "config/min_replicas.h"
#include "node/services/service/api.h"
#include "node/services/service/control.h"
#include "node/services/settings/agreed.h"
#include "node/services/settings/ring_config.h"
#include "node/services/settings/state.h"
#include "redis/command/server/admin.h"

#include <stdio.h>

enum { CHANGES_MAX = 64, VALUE_BYTES_MAX = 512, MAXMEMORY_MIN = 1024 * 1024 };

struct change {
    struct ring_config_key key;
    struct buf value;
};

static struct ring_config_key
key_of(enum setting id)
{
    struct ring_config_key key = ring_config_key(id);

    if (agreed_has_setting(id))
        (void)snprintf(key.text, sizeof(key.text), "%s", settings_name(id));
    return key;
}

static void
list_one(struct cmd_call *call, const struct pairs *pairs, enum setting id)
{
    struct ring_config_key key = key_of(id);
    const struct pair *line = ring_config_find(pairs, key.text);
    size_t mark = agreed_has_setting(id) ? 0 : 1;
    bool is_set = line != NULL && !bytes_equal(line->value, BYTES_LIT("-"));
    struct buf value = {0};

    settings_show(call->env->shared->settings, id, &value);
    reply_bulk_str(call->reply, settings_name(id));
    reply_map(call->reply, is_set ? 3 : 2);
    reply_bulk_str(call->reply, "value");
    reply_bulk(call->reply, buf_bytes(&value));
    admin_pair_int(call->reply, "version",
                   line != NULL ? (int64_t)line->version : 0);
    buf_deinit(&value);
    if (!is_set) return;
    reply_bulk_str(call->reply, "ring_value");
    reply_bulk(call->reply,
               bytes_of(line->value.data + mark, line->value.size - mark));
}

static void
list(struct cmd_call *call)
{
    struct ring *ring = worker_ring(worker_of_call(call));
    struct pairs *pairs = mem_must_zero(sizeof(*pairs));
    size_t place = reply_defer(call->reply);
    int64_t count = 0;
    enum setting id;

    lock_take(ring_lock(ring));
    pairs_take(pairs, buf_bytes(&ring_settings(ring)->agreed_text));
    for (id = 0; id < SETTING_COUNT; id++) {
        if (!agreed_has_setting(id) && !settings_is_shared(id)) continue;
        list_one(call, pairs, id);
        count++;
    }
    lock_drop(ring_lock(ring));
    reply_set_map(call->reply, place, count);
    mem_free(pairs);
}

/* Append the value as CONFIG GET would show it. Returns NULL or the error. */
static const char *
normalize(const struct settings *current, enum setting id, struct bytes value,
          struct buf *out, char why[SETTING_WHY_BYTES])
{
    struct settings *trial;
    struct buf shown = {0};
    const char *conflict = NULL;
    struct bytes before;
    int err;

    if (value.size > VALUE_BYTES_MAX) return "the value is too long";
    trial = settings_new();
    settings_freeze(trial);
    /* A value may be partial, as for client-output-buffer-limit. */
    settings_show(current, id, &shown);
    before = shown.used > 0 ? buf_bytes(&shown) : bytes_str("");
    err = settings_set(trial, id, &before, 1, why);
    if (err == ERR_OK) err = settings_set(trial, id, &value, 1, why);
    /* A forgotten unit would evict every copy of every key. */
    if (err == ERR_OK && id == SETTING_MAXMEMORY &&
        settings_int(trial, id) > 0 &&
        settings_int(trial, id) < MAXMEMORY_MIN) {
        (void)snprintf(why, SETTING_WHY_BYTES,
                       "it must be 0 or at least 1mb; is the unit missing?");
        err = ERR_RANGE;
    }
    if (id == SETTING_WRITE_QUORUM)
        conflict = min_replicas_check_quorum(current, settings_int(trial, id));
    settings_show(trial, id, out);
    settings_free(trial);
    buf_deinit(&shown);
    return err == ERR_OK ? conflict : why;
}

/* Make the line for one setting; a NULL value unsets it. Returns NULL or the
 * error. */
static const char *
prepare(const struct cmd_shared *shared, struct bytes name,
        const struct bytes *value, struct change *change,
        char why[SETTING_WHY_BYTES])
{
    int found = settings_find(name);
    enum setting id = (enum setting)found;

    if (found < 0) return "unknown setting";
    if (id == SETTING_REPLICAS) return "use 'kula-ctl replicas'";
    if (id == SETTING_RING_WEIGHT) return "use 'kula-ctl weight'";
    if (id == SETTING_REQUIREPASS)
        return "use CONFIG SET requirepass, which changes it on all nodes";
    if (id == SETTING_SENTINEL_REQUIREPASS)
        return "use CONFIG SET sentinel-requirepass";
    if (settings_is_immutable(id)) return "it can be set only at start-up";
    if (id == SETTING_MIN_REPLICAS_TO_WRITE)
        return "set it on each node with CONFIG SET, or set write-quorum, "
               "which decides how many copies a write needs";
    if (settings_use(id) != USE_WORKS) return "it has no effect in Kula";
    if (settings_is_shared(id)) {
        buf_must_add(&change->value, value != NULL ? "=" : "-", 1);
    } else if (!agreed_has_setting(id)) {
        return "it is never shared between nodes; set it on each node";
    } else if (value == NULL) {
        if (!settings_can_derive(id))
            return "it must be equal on all nodes; set another value instead";
        buf_must_add(&change->value, "-", 1);
    }
    if (id == SETTING_PINNED_DATABASES) return "it must be set by itself";
    change->key = key_of(id);
    if (value == NULL) return NULL;
    return normalize(shared->settings, id, *value, &change->value, why);
}

static void
publish(struct cmd_call *call, const struct pair *lines, uint32_t count)
{
    struct worker *worker = worker_of_call(call);
    bool is_saved;

    if (atomic_load(&call->env->shared->is_loading)) {
        reply_error(call->reply, "LOADING this node is not in its ring yet");
        return;
    }
    ring_enter(worker);
    is_saved = agreed_put_all(worker, lines, count);
    ring_leave(worker);
    if (is_saved) {
        reply_ok(call->reply);
    } else {
        reply_error(call->reply, "ERR this node is joining another ring, or "
                                 "the ring's settings are full");
    }
}

/* `width` is the number of arguments per setting. */
static void
change_all(struct cmd_call *call, uint32_t width)
{
    struct change changes[CHANGES_MAX] = {0};
    struct pair lines[CHANGES_MAX] = {0};
    uint32_t count = (call->arg_count - 2) / width, i;
    char why[SETTING_WHY_BYTES];

    if (count == 1 && width == 2 &&
        settings_find(call->args[2]) == SETTING_PINNED_DATABASES) {
        call->env->shared->host->pin(call, call->args[3]);
        return;
    }
    if (count > CHANGES_MAX) {
        reply_error(call->reply, "ERR too many parameters at once");
        return;
    }
    for (i = 0; i < count; i++) {
        const struct bytes *name = &call->args[2 + i * width];
        const char *error =
            prepare(call->env->shared, *name, width == 2 ? name + 1 : NULL,
                    &changes[i], why);

        if (error != NULL) {
            reply_errorf(call->reply, "ERR cannot change '%s' ring-wide: %s",
                         admin_quote(*name).text, error);
            break;
        }
        lines[i].name = bytes_str(changes[i].key.text);
        lines[i].value = buf_bytes(&changes[i].value);
    }
    if (i == count) publish(call, lines, count);
    for (i = 0; i < count; i++)
        buf_deinit(&changes[i].value);
}

void
control_config(struct cmd_call *call)
{
    struct bytes verb = call->args[1];
    uint32_t count = call->arg_count - 2;

    if (bytes_is_nocase(verb, "list") && count == 0) {
        list(call);
    } else if (bytes_is_nocase(verb, "set") && count > 0 && count % 2 == 0) {
        change_all(call, 2);
    } else if (bytes_is_nocase(verb, "unset") && count > 0) {
        change_all(call, 1);
    } else {
        reply_error(call->reply, "ERR KULA.CONFIG accepts LIST, SET name value "
                                 "... and UNSET name ...");
    }
}
