/*
 * attempt.h - one run of a blocking command on behalf of a waiting client.
 *
 * An attempt travels through a ring as an internal command:
 *
 *     KULA.ATTEMPT header command [argument ...]
 *     header: u8 flags | u16 node | u8 worker | u64 serial | u64 ticket |
 *             u8 takes
 *
 * XREAD uses KULA.ATTEMPT_RO.
 *
 * Its reply is that of the command or, if it found nothing, a notice:
 *
 *     '!' | u16 node | u64 ticket | u64 timeout ms | u8 flags |
 *     [u16 retry ms] | [u8 ready key] | (u32 argument index | bytes value)...
 *
 * Flag 1 is is_ready. Flags 2 and 4 announce the optional fields. The fields
 * are those of bus/wire.h. A notice never reaches a client.
 */
#ifndef REDIS_COMMAND_ATTEMPT_H
#define REDIS_COMMAND_ATTEMPT_H

#include "bus/wire.h"
#include "redis/command/command.h"
#include "redis/pubsub/waiters.h"

enum attempt_flag {
    ATTEMPT_RETRY = 1 << 0, /* the client is already blocked */
    ATTEMPT_PROBE = 1 << 1, /* register and report, but take nothing */
    /* Do not register: the command may run away from its source's primary. */
    ATTEMPT_UNLISTED = 1 << 2,
    /* From level 13. `takes` counts even if it is 0, and the notice names the
     * first watched key that is ready. */
    ATTEMPT_WATCHES = 1 << 3,
    /* From level 13. It runs in one window with the others of its bundle, or
     * not at all. */
    ATTEMPT_BUNDLED = 1 << 4,
};

enum { ATTEMPT_HEADER_BYTES = 21, ATTEMPT_PREFIX_ARGS = 2 };

/* The error of an attempt whose keys are no longer in one replica set, or must
 * not all wait for one that is locked. */
#define ATTEMPT_REGROUP "REGROUP"
/* The error of an attempt whose bundle has not run. */
#define ATTEMPT_UNBUNDLED "UNBUNDLED"

enum attempt_role {
    ATTEMPT_POPS,
    ATTEMPT_DELIVERS, /* to a consumer of a stream */
    /* These are in a bundle, which is right only if their need is met. */
    ATTEMPT_NEEDS_GROUPS,  /* it delivers, and would otherwise fail alone */
    ATTEMPT_NEEDS_ABSENCE, /* its keys precede the one that another pops */
    ATTEMPT_OTHER,
};

/* What an attempt that found nothing tells the client's node. */
struct notice {
    uint16_t node; /* where the client is registered */
    uint64_t ticket;
    int64_t timeout_ms;
    bool is_ready;     /* a probe saw something to take */
    uint8_t ready_key; /* 1 for the attempt's first key; 0: not known */
    uint16_t retry_ms; /* when time alone may give it something; 0: never */
    struct bytes rewrites;
};

struct attempt {
    uint8_t flags; /* enum attempt_flag */
    struct waiter_id id;
    uint64_t ticket;
    /* If not 0, it may take only from so many keys. Of the others, it registers
     * at the empty ones, and reports any other by is_ready. */
    uint8_t takes;
    /* Set by the run. */
    uint32_t looked; /* at so many keys */
    bool is_blocked;
    struct notice notice;
    struct buf refused, rewrites;
};

void attempt_deinit(struct attempt *attempt);

/* Return false if a command with CMD_BLOCKING can be routed like any other. */
bool attempt_is_needed(const struct cmd_spec *spec, const struct bytes *args,
                       uint32_t arg_count);
/* Return true for commands that wait for their first key to fill the second. */
bool attempt_is_move(const struct cmd_spec *spec);
/* Return true for commands that reply with every key that has something. */
bool attempt_is_gathering(const struct cmd_spec *spec);
/* Return true for a located attempt on several slots that may be divided. */
bool attempt_is_grouped(const struct cmd_call *call);
/* Return true if an attempt of XREAD is best run at the primary: it fixes `$`
 * there before later writes arrive, or registers an idle client. */
bool attempt_prefers_primary(const struct cmd_call *call);
enum attempt_role attempt_role_of(const struct cmd_call *call);
/* Return true if a located attempt finds what its role needs. Its slots are
 * locked. */
bool attempt_has_its_needs(const struct cmd_call *call);

/* Fill in the first ATTEMPT_PREFIX_ARGS arguments, and return the row. */
const struct cmd_spec *attempt_wrap(const struct attempt *attempt,
                                    const struct cmd_spec *spec,
                                    char header[ATTEMPT_HEADER_BYTES],
                                    struct bytes *args);
/* Return false if the reply is not a notice. The notice borrows from it. */
bool attempt_read_notice(struct bytes reply, struct notice *notice);
/* Read the next of a notice's rewrites. Return false at the end. */
bool attempt_next_rewrite(struct wire_reader *rewrites, uint32_t *at,
                          struct bytes *value);

#endif
