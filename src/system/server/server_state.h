/*
 * server_state.h - the parts of a running server. Private to server.c,
 * server_effects.c and server_hooks.c.
 */
#ifndef SYSTEM_SERVER_SERVER_STATE_H
#define SYSTEM_SERVER_SERVER_STATE_H

#include "base/lock.h"
#include "redis/command/acl/user_file.h"
#include "system/os/loop/loop.h"
#include "system/os/process/hook.h"
#include "system/server/identity.h"
#include "system/server/limit_reader.h"
#include "system/server/log_setup.h"
#include "system/server/memory_watch.h"
#include "system/server/reload.h"
#include "system/server/ring_setup.h"
#include "system/server/ring_watch.h"
#include "system/server/saturation.h"
#include "system/server/saver.h"
#include "system/server/tls_setup.h"
#include "system/server/upgrade/upgrade.h"
#include "system/server/usable_cores.h"

#include <limits.h>

struct server {
    struct settings *settings;
    struct loops *loops;
    struct node *node;
    struct identity identity;
    struct ring_setup ring;
    struct saver saver;
    struct pause_meter *pause_meter;
    struct limit_reader limit_reader;
    struct chore *trainer;
    struct log_setup log;
    struct tls_setup tls;
    struct mistakes *mistakes;
    int64_t disk_due_ms;              /* when its free space is next measured */
    _Atomic enum store_policy policy; /* as last given to the store */
    struct upgrade upgrade;
    struct user_list users; /* of its files, as at the start */
    struct hook hook;
    struct usable_cores cores;
    struct saturation saturation;
    struct http *http;
    struct reload reload;
    struct ring_watch ring_watch;
    struct start_timer *start_timer;
    char config_file[PATH_MAX]; /* absolute; "": none that can be rewritten */
    char executable[PATH_MAX];
    struct lock rewrite_lock;
    uint32_t worker_count;
    uint64_t program_bytes; /* resident pages of files without a log */
    int64_t program_due_ms;
    int daemon_fd, signal_fd;
    bool has_pid_file;
    bool is_serving; /* the workers have been started */
    struct memory_watch memory_watch;
    bool is_unsaved;         /* the snapshot at its stop has failed */
    _Atomic bool has_failed; /* while it was serving already */
};

#endif
