/*
 * A ring-wide directive is set only at the client's node. If every node
 * published it, a late copy could undo the next change.
 */
#include "node/view/config_plan.h"

#include "node/services/service/api.h"
#include "node/view/part.h"

/* Addresses, paths, zones and certificates. */
static bool
describes_one_node(enum setting id)
{
    const char *name = settings_name(id);

    return !settings_is_immutable(id) &&
           (id == SETTING_BIND_SOURCE_ADDR || id == SETTING_DIR ||
            id == SETTING_DBFILENAME || id == SETTING_AVAILABILITY_ZONE ||
            strstr(name, "-announce-") != NULL ||
            strncmp(name, "tls-", 4) == 0);
}

static bool
is_password(enum setting id)
{
    return id == SETTING_REQUIREPASS || id == SETTING_SENTINEL_REQUIREPASS;
}

static bool
is_ring_wide(enum setting id)
{
    return settings_scope(id) == FOR_RING || settings_spreads(id) ||
           is_password(id);
}

/* Other nodes get only a password's hash. It precedes the question on the link,
 * so any answer confirms it. */
static void
ask_value(struct buf *question, enum setting id)
{
    if (question->used == 0) part_begin(question, PART_SETTINGS, 2, 0);
    if (!is_password(id))
        wire_put_bytes(question, bytes_str(settings_name(id)));
}

static void
ask_change(struct buf *question, const struct cmd_call *call, uint32_t at)
{
    if (question->used == 0) {
        part_begin(question, PART_RUN, 2, call->client->id);
        wire_put_bytes(question, call->args[0]);
        wire_put_bytes(question, call->args[1]);
    }
    wire_put_bytes(question, call->args[at]);
    wire_put_bytes(question, call->args[at + 1]);
}

void
config_plan_refuse(struct reply *reply, enum setting id, const char *why)
{
    reply_errorf(reply,
                 "ERR CONFIG SET failed (possibly related to argument '%s') - "
                 "%s; to change only this node, send KULA.VIEW NODE first",
                 settings_name(id), why);
}

bool
config_plan_make(struct cmd_call *call, struct relay_plan *plan)
{
    for (uint32_t at = 2; at + 1 < call->arg_count; at += 2) {
        int found = settings_find(call->args[at]);
        enum setting id = (enum setting)found;

        /* Pinning has a protocol of its own. */
        if (found < 0 || id == SETTING_PINNED_DATABASES) continue;
        if (describes_one_node(id)) {
            config_plan_refuse(call->reply, id, "each node has its own value");
            return false;
        }
        if (id == SETTING_MAXMEMORY && call->is_in_exec) {
            config_plan_refuse(call->reply, id,
                               "the nodes' values cannot be compared in MULTI");
            return false;
        }
        if (id == SETTING_MAXMEMORY) ask_value(&plan->check, id);
        if (is_ring_wide(id)) {
            ask_value(&plan->confirm, id);
        } else {
            ask_change(&plan->run, call, at);
        }
    }
    return true;
}
