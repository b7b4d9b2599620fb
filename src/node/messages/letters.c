#include "node/messages/letters.h"

#include "node/services.h"
#include "node/services/blocked/wakeups.h"
#include "node/services/service/api.h"

void
letters_read(struct worker *worker, struct bytes letters)
{
    struct wire_reader reader = wire_reader(letters);
    struct letter letter;

    while (mail_next(worker, &reader, &letter))
        services_deliver(worker, &letter);
}

void
letters_turn_end(struct worker *worker)
{
    if (waiters_has_touched(worker_shared(worker)->waiters))
        wakeups_send(worker);
    if (mail_is_waiting(worker)) {
        struct buf own;

        mail_flush(worker, &own);
        letters_read(worker, buf_bytes(&own));
        buf_deinit(&own);
    }
}
