#include "node/links/dial_fault.h"

#include "node/links/bus.h"
#include "node/services/service/api.h"

#include <stdio.h>

void
dial_fault_explain(struct link *link, enum dial_cause cause, const char *detail)
{
    if (link->state == LINK_BROKEN) return;
    link->dial_cause = (uint8_t)cause;
    (void)snprintf(link->reason, sizeof(link->reason), "%s", detail);
}

void
dial_fault_note(struct dial_fault *fault, enum dial_cause cause,
                const char *detail, int64_t now_ms)
{
    /* A node that was down turns its first callers away when it starts. */
    if (fault->cause == DIAL_FINE ||
        (fault->cause <= DIAL_NO_LISTENER && cause > DIAL_NO_LISTENER))
        fault->since_ms = now_ms;
    fault->cause = cause;
    (void)snprintf(fault->detail, sizeof(fault->detail), "%s", detail);
}

/* DIAL_FINE if the attempt shows nothing wrong with the address. */
static enum dial_cause
cause_of(const struct bus_link *link, bool has_worked)
{
    switch (link->link.refusal) {
    case LINK_REFUSED_NONE: break;
    case LINK_REFUSED_SELF: return DIAL_FINE;
    case LINK_REFUSED_SECRET:
        return link->link.party.has_other_account &&
                       link->link.ring->lacks_secret
                   ? DIAL_ACCOUNT
                   : DIAL_SECRET;
    case LINK_REFUSED_RING: return DIAL_RING_NAME;
    case LINK_REFUSED_ID: return DIAL_OTHER_NODE;
    case LINK_REFUSED_FORMAT: return DIAL_NOT_BUS;
    case LINK_REFUSED_TIME: return has_worked ? DIAL_SILENT : DIAL_NOT_BUS;
    case LINK_REFUSED_VERSION:
    case LINK_REFUSED_TWIN:
    case LINK_REFUSED_YIELDS:
    case LINK_REFUSED_REPLICAS: return DIAL_REFUSED;
    }
    if (link->link.state == LINK_BROKEN) return DIAL_FINE; /* by this node */
    if (link->link.state == LINK_GREETING && link->link.dial_cause != DIAL_TLS)
        return DIAL_CLOSED;
    return (enum dial_cause)link->link.dial_cause;
}

void
dial_fault_note_link(struct dial_fault *fault, const struct bus_link *link,
                     int64_t now_ms)
{
    enum dial_cause cause = cause_of(link, fault->has_worked);

    if (cause != DIAL_FINE)
        dial_fault_note(fault, cause, link->link.reason, now_ms);
}
