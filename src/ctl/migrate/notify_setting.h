/*
 * notify_setting.h - make the source send a notification for every write, and
 * restore its notify-keyspace-events when kula-ctl ends.
 */
#ifndef CTL_MIGRATE_NOTIFY_SETTING_H
#define CTL_MIGRATE_NOTIFY_SETTING_H

#include "ctl/migrate/source.h"

#include <pthread.h>

enum { NOTIFY_LETTERS_MAX = 64 };

/* Must not be moved. */
struct notify_setting {
    struct source *source;
    uint32_t changes;
    bool is_managed; /* CONFIG works, so the value can be checked again */
    bool is_unset;   /* a Kula ring had no ring-wide value */

    pthread_mutex_t mutex; /* the cleanup thread reads the rest */
    bool is_restored;
    char original[NOTIFY_LETTERS_MAX], applied[NOTIFY_LETTERS_MAX];
};

/* Read and extend the setting. If CONFIG is refused, test it with a temporary
 * key. With `is_forced`, a source that stays silent is only a warning. Both
 * functions return false after setting the failure. cut_over_clean_up() must
 * follow in any case. */
bool notify_setting_enable(struct notify_setting *setting,
                           struct source *source, bool is_forced);
/* Extend it again if somebody has reset it. That adds to `changes`. */
bool notify_setting_renew(struct notify_setting *setting);

#endif
