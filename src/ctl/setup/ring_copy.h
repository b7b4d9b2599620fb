/*
 * ring_copy.h - a ring file that kula-ctl has read and checked.
 */
#ifndef CTL_SETUP_RING_COPY_H
#define CTL_SETUP_RING_COPY_H

#include "cluster/member/member.h"
#include "config/ring_file.h"
#include "config/settings.h"
#include "ctl/ctl.h"
#include "system/os/net/authority.h"

/* Where `join` installs the files, and where the service reads them. */
#define HOST_FOLDER "/etc/kula"
#define RING_FILE "ring"
#define HOST_FILE "kula.conf"
#define CA_FILE "ca.crt"

/* It owns what its fields point to. */
struct ring_copy {
    struct buf text;
    struct settings *settings;
    const struct ring_file *file; /* part of `settings` */
    struct authority *authority;
    char *name;
    char seeds[MEMBER_SEEDS_MAX][MEMBER_ADDRESS_MAX + 1]; /* without ports */
    uint32_t seed_count;                                  /* at least 1 */
};

/* Read `path` into a zeroed `ring`; "-" is standard input. Return the exit
 * code, after reporting a failure unless `ctl` is NULL. ring_copy_deinit()
 * follows in any case. */
int ring_copy_read(struct ring_copy *ring, const struct ctl *ctl,
                   const char *path);
/* The same for a file's `text`, which is copied. It reports nothing. */
int ring_copy_parse(struct ring_copy *ring, struct bytes text);
void ring_copy_deinit(struct ring_copy *ring);
/* Return true if the files have a CA in common. */
bool ring_copy_is_related(const struct ring_copy *a, const struct ring_copy *b);
/* Refuse `ring` if it is an older file of the same ring as `installed`. */
int ring_copy_check_age(const struct ring_copy *ring, const struct ctl *ctl,
                        const struct ring_copy *installed);
/* Append a line for each user that has neither a password nor rights. */
void ring_copy_warn(const struct ring_copy *ring, struct buf *warnings);
/* Report the lines of `problems` under a headline. Returns `code`. */
int ring_copy_refuse(const struct ctl *ctl, int code, const char *headline,
                     struct bytes problems);

#endif
