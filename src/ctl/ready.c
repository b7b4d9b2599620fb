/*
 * The verb ready: a health check of the contacted node alone.
 */
#include "ctl/json.h"
#include "ctl/peer.h"
#include "ctl/value.h"
#include "ctl/wait.h"

#include <stdio.h>

/* Return the exit code. Unless it is CTL_OK, `why` has the reason. */
static int
check_node(const struct ctl *ctl, char why[CTL_ERROR_MAX])
{
    const char *problem = "";
    redisReply *info = NULL;
    struct peer peer;
    int code = CTL_NEGATIVE;

    if (peer_open_first(&peer, ctl))
        info = peer_call(&peer, 3, (const char *[]){"INFO", "default", "ring"});
    if (info == NULL) {
        problem = peer.error;
        code = peer.code;
    } else if (value_info_int(info, "loading") != 0) {
        problem = "the node is loading, or has not found its ring";
    } else if (!bytes_equal(value_info(info, "role"), BYTES_LIT("master"))) {
        problem =
            "the node reaches no quorum, or its peers cannot connect to it";
    } else if (bytes_equal(value_info(info, "ring_ready"), BYTES_LIT("0"))) {
        problem = "the node is catching up after its start, or is stopping";
    } else {
        code = CTL_OK;
    }
    (void)snprintf(why, CTL_ERROR_MAX, "%s", problem);
    freeReplyObject(info);
    peer_close(&peer);
    return code;
}

int
ready_run(struct ctl *ctl)
{
    int64_t deadline_ms = wait_now_ms() + ctl->wait_ms, due_ms = 0;
    char why[CTL_ERROR_MAX];
    struct buf out = {0};
    struct json json;
    int code = check_node(ctl, why);

    while (code != CTL_OK && code != CTL_NO_AUTH && wait_pause(deadline_ms)) {
        wait_explain(&due_ms, "%s", why);
        code = check_node(ctl, why);
    }
    if (code == CTL_NEGATIVE && ctl->wait_ms >= 0) code = CTL_TIMED_OUT;
    if (code != CTL_OK) return ctl_fail(ctl, code, "not ready: %s", why);
    if (ctl->is_json) {
        json_begin(&json, &out, "ready");
        json_bool(&json, "ok", true);
        json_finish(&json);
    } else {
        buf_must_printf(&out, "READY\n");
    }
    ctl_print(&out);
    return CTL_OK;
}
