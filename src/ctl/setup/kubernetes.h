/*
 * kubernetes.h - a ring that the Helm chart runs: its names in the cluster's
 * DNS, and the commands that take the place of ssh and `kula-ctl deploy`.
 *
 * `init --kubernetes` records the Service in a comment of the ring file, so
 * that later verbs give the right advice.
 */
#ifndef CTL_SETUP_KUBERNETES_H
#define CTL_SETUP_KUBERNETES_H

#include "ctl/setup/ring_copy.h"

#define KUBERNETES_NOTE "kula-kubernetes"

enum {
    KUBERNETES_LABEL_ROOM = 64,
    KUBERNETES_NAME_ROOM = 256,
    KUBERNETES_NAMES = 4,
};

struct kubernetes {
    char service[KUBERNETES_LABEL_ROOM], space[KUBERNETES_LABEL_ROOM];
    char seed[KUBERNETES_NAME_ROOM]; /* the headless Service */
    /* The ways to spell the Service. The last is its full name. */
    char names[KUBERNETES_NAMES][KUBERNETES_NAME_ROOM];
};

/* Return true if `text` is valid as the name of an object. */
bool kubernetes_is_name(struct bytes text);
/* Read SERVICE.NAMESPACE, with an optional .svc or .svc.DOMAIN. */
bool kubernetes_parse(struct kubernetes *place, struct bytes text);
/* Return false unless the ring file has the comment. */
bool kubernetes_of(struct kubernetes *place, const struct ring_copy *ring);
/* Append the steps that start the ring of the folder `name`. */
void kubernetes_put_install(const struct kubernetes *place, const char *name,
                            struct buf *steps);
/* Append the steps that bring a changed folder to the pods. */
void kubernetes_put_update(const struct kubernetes *place, const char *name,
                           const char *folder, bool restarts,
                           struct buf *steps);

#endif
