/*
 * Dispatch the ring management commands to their handlers.
 */
#include "node/services/service/control.h"

#include "node/services/backup/rdb_sync.h"
#include "node/services/service/api.h"

static const struct {
    const char *name;
    void (*run)(struct cmd_call *call);
} handlers[] = {
    {"kula.config", control_config},
    {"kula.events", control_events},
    {"kula.feature", control_feature},
    {"kula.jobs", control_jobs},
    {"kula.safetostop", control_safetostop},
    {"kula.scale", control_scale},
    {"kula.topology", control_topology},
    {"kula.colocate", control_colocate},
};

void
control_run(struct cmd_call *call)
{
    size_t i = 0;

    if (strcmp(call->spec->name, "kula.backup") == 0) { /* needs no ring */
        backup_command(call);
        return;
    }
    if (strncmp(call->spec->name, "kula.", 5) != 0) {
        rdb_sync_command(call);
        return;
    }
    while (strcmp(handlers[i].name, call->spec->name) != 0) {
        i++;
        ASSERT(i < ARRAY_LEN(handlers));
    }
    if (worker_ring(worker_of_call(call)) == NULL) {
        reply_error(call->reply, "ERR this server is not part of a ring");
    } else {
        handlers[i].run(call);
    }
}
