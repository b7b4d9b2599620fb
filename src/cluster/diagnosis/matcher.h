/*
 * matcher.h - derive codes from texts that come without one: those of nodes up
 * to release 0.9, and OpenSSL's.
 *
 * No other code of the status may search a text; utils/lint/texts checks that.
 * The patterns are what those programs send, so they stay as they are when a
 * message of this release is reworded.
 */
#ifndef CLUSTER_DIAGNOSIS_MATCHER_H
#define CLUSTER_DIAGNOSIS_MATCHER_H

#include "base/bytes.h"
#include "cluster/diagnosis/finding.h"

/* The part of a node's finding that the status decides by. */
struct reported {
    enum finding_code code;
    struct bytes summary, address; /* borrowed; see struct finding */
};

/* A text that fits no pattern gets FINDING_UNKNOWN. */
struct reported matcher_finding(const char *kind, const char *text,
                                int64_t slots);
/* `why` is the field refuses_writes. */
enum refusal matcher_refusal(const char *why);

/* These take the error of a connection, which may quote OpenSSL. */
bool matcher_blames_certificate(const char *error);
bool matcher_is_expiry(const char *error);
bool matcher_is_wrong_host(const char *error);

#endif
