/*
 * node_certificate.h - what a node with a ring file signs for itself: with
 * which CA, for which names, and when again.
 */
#ifndef SYSTEM_SERVER_NODE_CERTIFICATE_H
#define SYSTEM_SERVER_NODE_CERTIFICATE_H

#include "cluster/diagnosis/finding.h"
#include "config/settings.h"
#include "system/os/net/authority.h"

struct node_certificate {
    struct authority *authority; /* NULL: there is no ring file */
    struct buf names;    /* for authority_certify; empty with tls-cert-file */
    struct buf left_out; /* those that no certificate can have */
};

/* `host` is the address that the node announces, or "". Return false and the
 * reason if the CA is unusable. node_certificate_deinit follows in any case. */
bool node_certificate_init(struct node_certificate *certificate,
                           const struct settings *settings, const char *host,
                           char why[TLS_WHY_BYTES]);
void node_certificate_deinit(struct node_certificate *certificate);
/* Return true if it is time to sign again. Both are Unix times of the host. */
bool node_certificate_is_due(int64_t tried_s, bool has_failed, int64_t wall_s);
/* Warn of the names in `left_out`. */
void node_certificate_report(struct bytes left_out,
                             const struct diagnosis_sink *sink);

#endif
