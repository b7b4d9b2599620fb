/*
 * finding.h - one line of the status, and how a check reports it.
 */
#ifndef CLUSTER_DIAGNOSIS_FINDING_H
#define CLUSTER_DIAGNOSIS_FINDING_H

#include "base/base.h"
#include "cluster/diagnosis/finding_codes.h"

enum { FINDING_TEXT_BYTES = 1024 };

/* The text is only for people. Whatever a program decides by needs a field. */
struct finding {
    enum finding_code code;
    const uint32_t *nodes; /* the numbers of those that it concerns */
    uint32_t node_count;
    uint32_t classes;    /* bitmap of the enum impact_class that fail */
    uint32_t slots;      /* that it is about */
    const char *address; /* the bus address that cannot be dialled, or NULL */
    const char *text;    /* whole sentences in printable UTF-8 */
    size_t summary_size; /* of the text's start that a headline may quote */
    const char *command; /* that the text ends by recommending, or "" */
};

/* Why a node refuses writes. */
enum refusal {
    REFUSAL_NONE,
    REFUSAL_MEMORY, /* maxmemory */
    REFUSAL_TIER,   /* disk-max-bytes */
    REFUSAL_DISK,   /* it cannot write its log or snapshot */
    REFUSAL_OWNER,  /* another owner has one of these */
};

/* The finding is borrowed for the call. */
struct diagnosis_sink {
    void (*take)(void *self, const struct finding *finding);
    void *self;
};

/* Report a finding about this node. One of kind "setup" or "note" changes no
 * verdict or exit code. Nodes that report the same text share one line.
 * `command` may be "". */
void finding_report(const struct diagnosis_sink *sink, enum finding_code code,
                    const char *command, const char *format, ...)
    PRINTF_LIKE(4, 5);

const char *finding_name(enum finding_code code);
const char *finding_kind(enum finding_code code);
/* Return the code with this name, or FINDING_UNKNOWN. */
enum finding_code finding_find(const char *name);
bool finding_is_note(const char *kind);
/* Its name in JSON, which never changes; "" for REFUSAL_NONE. */
const char *finding_refusal_name(enum refusal refusal);

#endif
