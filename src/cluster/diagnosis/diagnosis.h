/*
 * diagnosis.h - describe a ring's state as sentences for an operator.
 */
#ifndef CLUSTER_DIAGNOSIS_DIAGNOSIS_H
#define CLUSTER_DIAGNOSIS_DIAGNOSIS_H

#include "cluster/diagnosis/finding.h"
#include "cluster/diagnosis/impact.h"

enum { DIAGNOSIS_NAME_BYTES = 65, DIAGNOSIS_ADDRESS_BYTES = 264 };

/* A numbered member that has not been removed. */
struct diagnosis_member {
    uint32_t number;
    uint32_t slots;       /* that it owns once running changes have finished */
    uint32_t capacity_mb; /* of its disk tier, or else memory; 0: unknown */
    uint64_t dc;          /* ring_name_hash */
    char name[DIAGNOSIS_NAME_BYTES], rack[DIAGNOSIS_NAME_BYTES];
    char address[DIAGNOSIS_ADDRESS_BYTES]; /* HOST:PORT, or "" */
    bool is_self, is_spare, is_reachable, is_returning;
    bool is_loading; /* it is unreachable because it reads its log */
    bool is_failed;  /* SUSPECT or DOWN, and not loading */
    bool is_down;    /* DOWN, and not loading */
    bool is_awaited; /* by the oldest of `stuck_transactions` */
    bool has_heir;   /* a new node with its name or address waits to join */
    bool is_calling; /* it has a connection to this node */
    bool lags;       /* it stays behind this node's primaries */
    bool has_clock;  /* clock_offset_ms is known */
    int64_t clock_offset_ms; /* ahead of this node */
    const char *sickness;    /* a phrase that follows its name, or NULL */
};

struct diagnosis_input {
    const struct ring_map *map;
    const uint16_t *primaries; /* by slot; see impact_measure() */
    const struct ring_replicas *replicas;
    const struct diagnosis_member *members; /* in the order to list them */
    uint32_t member_count;
    uint32_t row_count, row_limit; /* of members, including removed ones */
    struct impact_quorums quorums;
    const struct impact_quorums *rules; /* in effect for each prefix rule */
    uint32_t rule_count;
    bool needs_half;          /* fewer owners serve nothing; see ring/half.h */
    bool is_conditional_auto; /* conditional-writes */
    bool has_indexes;         /* for search */
    bool will_recover;        /* by itself; see topology/recovery.h */
    bool lacks_one_node;      /* see copies_lack_one_node() */
    enum refusal refusal;     /* of this node */
    bool has_failed_save;     /* its REFUSAL_DISK is about a snapshot */
    bool lacks_permission;    /* which is the cause of its REFUSAL_DISK */
    uint32_t stuck_transactions;
    int64_t clock_skew_max_ms;
    int64_t ring_offset_ms; /* of the ring's time, ahead of this node's clock */
};

/* Report every finding, the most urgent first. A sound ring has none. */
void diagnosis_run(const struct diagnosis_input *input,
                   const struct diagnosis_sink *sink);
/* Report only the warning about racks. Uses `map` for its number of slots,
 * `members` and `lacks_one_node`. */
void diagnosis_check_racks(const struct diagnosis_input *input,
                           const struct diagnosis_sink *sink);
/* A word for JSON, such as "conditional-writes". */
const char *diagnosis_class_name(enum impact_class which);

#endif
