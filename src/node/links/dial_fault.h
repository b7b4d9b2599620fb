/*
 * dial_fault.h - why a connection to another node did not become a link.
 */
#ifndef NODE_LINKS_DIAL_FAULT_H
#define NODE_LINKS_DIAL_FAULT_H

#include "bus/link.h"

enum dial_cause {
    DIAL_FINE,
    DIAL_NO_NAME,   /* the lookup failed or hangs */
    DIAL_NO_ANSWER, /* no TCP connection: time-out, or no route */
    DIAL_NO_LISTENER,
    DIAL_TLS,     /* from here on, something listens at the address */
    DIAL_CLOSED,  /* by the other side, during the handshake */
    DIAL_SILENT,  /* although it has answered before */
    DIAL_NOT_BUS, /* silence, or another protocol */
    DIAL_SECRET,
    DIAL_ACCOUNT, /* no secret, and another account's process */
    DIAL_RING_NAME,
    DIAL_OTHER_NODE,
    DIAL_REFUSED, /* for the reason in `detail` */
};

struct dial_fault {
    enum dial_cause cause; /* of the last attempt */
    int64_t since_ms;      /* the first of the attempts that have all failed */
    bool has_worked;       /* some attempt has ended in an open link */
    char detail[LINK_REASON_MAX + 1];
};

/* For the loop: say why the connection fails, before worker_bus_closed().
 * `detail` is copied. */
void dial_fault_explain(struct link *link, enum dial_cause cause,
                        const char *detail);
/* Record a failed attempt. */
void dial_fault_note(struct dial_fault *fault, enum dial_cause cause,
                     const char *detail, int64_t now_ms);

struct bus_link;

/* Record why a link that this node dialled has ended before it was open. */
void dial_fault_note_link(struct dial_fault *fault, const struct bus_link *link,
                          int64_t now_ms);

#endif
