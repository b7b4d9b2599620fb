/*
 * Routing has checked the head. A full disk, a pause and a seal refuse only
 * HOLD and ORDER: all of them need the holds to end.
 */
#include "coord/windows/serve.h"

#include "cluster/replication/host/state.h"
#include "coord/one_set/entry.h"
#include "coord/windows/hold.h"
#include "coord/windows/order.h"
#include "coord/windows/run.h"
#include "redis/command/gates.h"

bool
window_check_node(struct execution *exec, struct cmd_call *call)
{
    bool grows;

    if (!window_head_read(call->args[2], &exec->coord->windows.head))
        ASSERT(false);
    grows = exec->coord->windows.head.flags & WINDOW_GROWS;
    exec->has_room = !grows || gates_has_room(call);
    return exec->coord->windows.head.step >= WINDOW_RUN ||
           gates_check_branch_log(call, grows);
}

enum rset_admission
window_admit(struct execution *exec, const struct local_set *local,
             struct rset_request request, struct bytes *reply)
{
    const struct window_head *head = &exec->coord->windows.head;

    if (head->step == WINDOW_RUN) return run_admit(exec, local, head, reply);
    request.is_urgent = true; /* a reserved number holds back `answered` */
    return rset_admit(local->log, &request, reply, &exec->op->set.ticket);
}

void
window_serve(struct execution *exec, struct cmd_call *call, bool is_refused)
{
    struct window_head *head = &exec->coord->windows.head;

    if (is_refused) {
        entry_append_reply(exec, call, bytes_of(NULL, 0));
        return;
    }
    switch (head->step) {
    case WINDOW_HOLD: hold_execute(exec, call, head); break;
    case WINDOW_ORDER: order_execute(exec, call, head); break;
    case WINDOW_RUN: run_execute(exec, call, head); break;
    case WINDOW_ASK: order_answer(exec, call, head); break;
    }
}
