/*
 * finding.h - one line of the status, and how a check reports it.
 */
#ifndef CLUSTER_DIAGNOSIS_FINDING_H
#define CLUSTER_DIAGNOSIS_FINDING_H

#include "base/base.h"

enum { FINDING_TEXT_BYTES = 1024 };

struct finding {
    /* "failing": commands fail; "working": they do not, despite an outage;
     * "fix": how to end the outage; "full": this node refuses writes;
     * "sick": a node is slow; "clock": its clock is wrong;
     * "warning": the ring works, but is badly laid out or configured.
     * From node/reports/mistakes.h, about the reporting node:
     * "unusable": its clients fail, or see another ring's data;
     * "certificate": those that verify its certificate fail;
     * "setup": why it cannot connect, or another mistake;
     * "note": a fact that may be intended. Notes have an array of their own. */
    const char *kind;
    uint32_t classes;    /* bitmap of the enum impact_class that fail */
    uint32_t slots;      /* that it is about */
    const char *text;    /* whole sentences in printable UTF-8 */
    const char *command; /* that the text ends by recommending, or "" */
};

/* The finding is borrowed for the call. */
struct diagnosis_sink {
    void (*take)(void *self, const struct finding *finding);
    void *self;
};

/* Report a mistake of this node, of kind "setup". It changes no verdict or exit
 * code. Nodes that report the same text share one line. `command` may be "". */
void finding_warn(const struct diagnosis_sink *sink, const char *command,
                  const char *format, ...) PRINTF_LIKE(3, 4);
/* Likewise, of kind "note". */
void finding_note(const struct diagnosis_sink *sink, const char *command,
                  const char *format, ...) PRINTF_LIKE(3, 4);
bool finding_is_note(const char *kind);

#endif
