#include "node/messages/letters.h"

#include "node/blocked/renewals.h"
#include "node/inside.h"
#include "node/storage/backup_relay.h"

bool
letters_dispatch(struct worker *worker, const struct letter *letter)
{
    switch (letter->kind) {
    case MAIL_QUESTION:
    case MAIL_ANSWER: queries_on_letter(worker, letter); return true;
    case MAIL_MONITOR: monitor_receive(worker, letter->payload); return true;
    case MAIL_BACKUP_STEP:
    case MAIL_BACKUP_REPLY: backup_relay_on_letter(worker, letter); return true;
    case MAIL_RENEW:
    case MAIL_RENEWED: renewals_on_letter(worker, letter); return true;
    case MAIL_WAKE:
    case MAIL_CANCEL: break;
    }
    return false;
}
