#include "node/services/blocked/wakeups.h"

#include "base/err.h"
#include "node/services/service/api.h"
#include "redis/command/supply.h"

enum { HEAD_BYTES = 12, KEYS_PER_TURN = 1024 };

static bool
send_letter(struct worker *worker, struct mail_address to, enum mail_kind kind,
            const struct wakeup *wakeup)
{
    struct buf payload = {0};
    bool is_sent;

    if (buf_reserve(&payload, HEAD_BYTES + wakeup->key.size) != ERR_OK)
        return false;
    wire_put_u16(&payload, mail_own_node(worker));
    wire_put_u8(&payload, (uint8_t)worker_index(worker));
    wire_put_u64(&payload, wakeup->from.serial);
    wire_put_u8(&payload, (uint8_t)wakeup->db);
    wire_put_raw(&payload, wakeup->key);
    is_sent = mail_send(worker, to, kind, buf_bytes(&payload));
    buf_deinit(&payload);
    return is_sent;
}

bool
wakeups_decode(struct bytes payload, struct wakeup *wakeup)
{
    struct wire_reader reader = wire_reader(payload);

    wakeup->from.node = wire_u16(&reader);
    wakeup->from.worker = wire_u8(&reader);
    wakeup->from.serial = wire_u64(&reader);
    wakeup->db = wire_u8(&reader);
    wakeup->key = wire_rest(&reader);
    return !reader.is_bad;
}

/* ---- WAKE ---- */

struct waking {
    struct worker *worker;
    struct store_key key;
    const struct object *object;
};

static bool
holds(void *self, const struct wait_condition *condition)
{
    const struct waking *waking = self;

    return supply_count(worker_shared(waking->worker)->store, waking->object,
                        condition, 1) > 0;
}

static bool
wake(void *self, struct waiter_id id)
{
    const struct waking *waking = self;
    struct wakeup wakeup = {id, waking->key.db, waking->key.name};

    return send_letter(waking->worker,
                       (struct mail_address){id.node, id.worker}, MAIL_WAKE,
                       &wakeup);
}

void
wakeups_send(struct worker *worker)
{
    struct cmd_shared *shared = worker_shared(worker);
    struct waking waking = {.worker = worker};
    struct waker waker = {holds, wake, &waking};
    struct buf name = {0};
    uint32_t i;

    for (i = 0; i < KEYS_PER_TURN &&
                waiters_take_touched(shared->waiters, &name, &waking.key);
         i++) {
        if (atomic_load(&shared->is_loading)) continue;
        /* A rule may have moved it since it was registered. */
        waking.key = store_key(shared->store, waking.key.db, waking.key.name);
        store_lock(shared->store, waking.key.slot);
        waking.object = supply_find(shared->store, &waking.key,
                                    worker_env(worker)->wall_ms);
        waiters_wake(shared->waiters, &waking.key, &waker,
                     worker_env(worker)->now_ms);
        store_unlock(shared->store, waking.key.slot);
    }
    buf_deinit(&name);
}

/* ---- CANCEL ---- */

void
wakeups_on_cancel(struct worker *worker, const struct wakeup *cancel)
{
    struct cmd_shared *shared = worker_shared(worker);
    struct store_key key;

    /* The store's hash key may be changing. The lease will expire instead. */
    if (atomic_load(&shared->is_loading)) return;
    key = store_key(shared->store, cancel->db, cancel->key);
    waiters_remove(shared->waiters, &key, cancel->from);
}

void
wakeups_cancel(struct worker *worker, uint16_t node, uint64_t serial,
               uint32_t db, struct bytes key)
{
    struct wakeup cancel = {
        {serial, 0, (uint8_t)worker_index(worker)}, db, key};

    /* This node's number may be changing. */
    if (atomic_load(&worker_shared(worker)->is_loading)) return;
    cancel.from.node = mail_own_node(worker);
    if (node == cancel.from.node) {
        wakeups_on_cancel(worker, &cancel);
    } else {
        (void)send_letter(worker, (struct mail_address){node, MAIL_ANY_WORKER},
                          MAIL_CANCEL, &cancel);
    }
}
