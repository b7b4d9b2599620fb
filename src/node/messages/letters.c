#include "node/messages/letters.h"

#include "node/blocked/renewals.h"
#include "node/blocked/wakeups.h"
#include "node/idle_times.h"
#include "node/inside.h"
#include "node/storage/backup_relay.h"

static void
dispatch(struct worker *worker, const struct letter *letter)
{
    switch (letter->kind) {
    case MAIL_QUESTION:
    case MAIL_ANSWER: queries_on_letter(worker, letter); break;
    case MAIL_MONITOR: monitor_receive(worker, letter->payload); break;
    case MAIL_IDLE_TIMES: idle_times_on_letter(worker, letter->payload); break;
    case MAIL_BACKUP_STEP:
    case MAIL_BACKUP_REPLY: backup_relay_on_letter(worker, letter); break;
    case MAIL_RENEW:
    case MAIL_RENEWED: renewals_on_letter(worker, letter); break;
    case MAIL_WAKE:
    case MAIL_CANCEL: blocked_on_letter(worker, letter); break;
    }
}

void
letters_read(struct worker *worker, struct bytes letters)
{
    struct wire_reader reader = wire_reader(letters);
    struct letter letter;

    while (mail_next(worker, &reader, &letter))
        dispatch(worker, &letter);
}

void
letters_turn_end(struct worker *worker)
{
    if (waiters_has_touched(worker->env->shared->waiters)) wakeups_send(worker);
    if (worker->mailbag.filled != 0) {
        struct buf own;

        mail_flush(worker, &own);
        letters_read(worker, buf_bytes(&own));
        buf_deinit(&own);
    }
}
