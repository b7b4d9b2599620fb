/*
 * CONFIG SET pinned-databases. A ring moves the keys as for a co-location rule.
 */
#include "node/services/colocation/placement_host.h"
#include "node/services/service/api.h"
#include "node/services/settings/pinned.h"

#define FAILED                                                                 \
    "ERR CONFIG SET failed (possibly related to argument 'pinned-databases') " \
    "- "

void
pinned_set(struct cmd_call *call, struct bytes value)
{
    struct worker *worker = worker_of_call(call);
    struct rule_change change = {.verb = RULE_PIN};
    char why[SETTING_WHY_BYTES];
    const char *error = NULL;

    if (value.size == 0) value = BYTES_LIT("none");
    if (call->is_in_exec) {
        error = "it cannot be set in a transaction";
    } else if (atomic_load(&call->env->shared->is_loading)) {
        error = "this node is still loading";
    } else if (!pinned_parse(value, &change.pinned, why)) {
        error = why;
    } else if (!pinned_is_alone(worker)) {
        placement_host_ask(call, &change, FAILED);
        return;
    } else if (!pinned_set_alone(worker, change.pinned)) {
        error = "its keys could not be moved";
    }
    if (error != NULL) {
        reply_errorf(call->reply, FAILED "%s", error);
    } else {
        reply_ok(call->reply);
    }
}
