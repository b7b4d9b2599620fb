/*
 * observe.h - collect the replies of read-only commands for the admin port.
 *
 * A report is the reply to one fixed command, such as INFO or KULA.STATUS. A
 * worker runs the requested reports and, for ring-wide ones, asks every
 * reachable node with TOPIC_REPORTS:
 *
 *     question   u32 reports | key
 *     answer     a RESP3 map from report name to reply
 *
 * A report that does not apply, such as KULA.JOBS without a ring, is left out.
 */
#ifndef NODE_REPORTS_OBSERVE_H
#define NODE_REPORTS_OBSERVE_H

#include "node/node.h"

/* The bits are part of the bus format. observe.c has the commands. */
enum observe_report {
    REPORT_INFO = 1 << 0,
    REPORT_BRIEF_INFO = 1 << 1,
    REPORT_STATUS = 1 << 2,
    REPORT_MAP = 1 << 3,
    REPORT_HINTS = 1 << 4,
    REPORT_REPAIR = 1 << 5,
    REPORT_JOBS = 1 << 6,
    REPORT_EVENTS = 1 << 7,
    REPORT_SCALE = 1 << 8,
    REPORT_TOPOLOGY = 1 << 9,
    REPORT_LATENCY = 1 << 10,
    REPORT_SLOWLOG = 1 << 11,
    REPORT_SLOWLOG_LENGTH = 1 << 12,
    REPORT_PLACEMENT = 1 << 13, /* of the key */
    REPORT_COPY = 1 << 14,      /* of the key */
    REPORT_HOT_KEYS = 1 << 15,
    REPORT_PREFIX_MEMORY = 1 << 16,
    REPORT_MEMBERS = 1 << 17,
    REPORT_COLOCATION = 1 << 18,
    /* KULA.STATUS without the peers that are up and reachable. */
    REPORT_BRIEF_STATUS = 1 << 20,
    REPORT_CENSUS = 1 << 21, /* see key_census_reply() */
};

enum observer {
    OBSERVER_TRUSTED,   /* is not checked */
    OBSERVER_ANONYMOUS, /* has the rights of a client before AUTH */
    OBSERVER_USER,      /* has the rights of a client after AUTH */
    OBSERVER_REMOTE,    /* likewise, but only if the user has a password */
};

enum observe_outcome {
    OBSERVE_DONE,
    OBSERVE_WRONG_PASSWORD,
    OBSERVE_NO_LOGIN,    /* an anonymous observer has to log in */
    OBSERVE_NO_PASSWORD, /* the observer needs a user with a password */
    OBSERVE_NO_USERS,    /* the node awaits its ring's users */
    OBSERVE_FORBIDDEN,   /* the observer may not run one of the commands */
};

struct observation {
    uint32_t reports;      /* of this node */
    uint32_t ring_reports; /* of every node, including this one */
    struct buf key, user, password;
    enum observer observer;
    char address[112]; /* of the observer */
    /* Called on the worker's thread, as its last use of the structure. */
    void (*done)(struct observation *observation);

    /* The result. */
    enum observe_outcome outcome;
    struct buf replies;  /* a RESP3 map; if forbidden, the error text */
    struct buf answers;  /* for each node: u16 number | bytes RESP3 map */
    uint64_t busy_ticks; /* spent by the worker */
};

void observation_deinit(struct observation *observation);

/* Return a message for any worker; any thread. It borrows the observation until
 * `done` is called or the node is freed. */
struct message *observe_message(struct observation *observation);

/* For node/: handle that message, and a peer's question. */
void observe_start(struct worker *worker, struct observation *observation);
void observe_answer(struct worker *worker, struct bytes question,
                    struct buf *answer);

struct client;

/* Return true if rename-command hides one of the reports from clients. */
bool observe_is_renamed(const struct settings *settings, uint32_t wanted);
bool observe_run_reports(struct worker *worker, struct client *client,
                         uint32_t wanted, struct bytes key, struct buf *out);

#endif
