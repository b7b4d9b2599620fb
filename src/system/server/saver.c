#include "system/server/saver.h"

#include "node/sickness_host.h"
#include "system/os/threads/chore.h"
#include "system/server/wall_time.h"

static bool
write_file(struct saver *saver, enum node_file file, struct bytes bytes)
{
    bool is_saved;

    if (saver->node != NULL) sickness_host_note_save(saver->node, false);
    is_saved = ring_setup_save(saver->setup, file, bytes);
    if (saver->node != NULL) sickness_host_note_save(saver->node, true);
    return is_saved;
}

static struct buf
take_queued(struct saver *saver)
{
    struct buf queued;

    lock_take(&saver->queue_lock);
    queued = saver->queued;
    saver->queued = (struct buf){0};
    lock_drop(&saver->queue_lock);
    return queued;
}

static void
run(void *self)
{
    struct saver *saver = self;
    struct buf members;

    node_save(saver->node, wall_time_ms(saver->node));
    lock_take(&saver->members_lock);
    members = take_queued(saver);
    if (members.used > 0 &&
        !write_file(saver, NODE_FILE_MEMBERS, buf_bytes(&members))) {
        lock_take(&saver->queue_lock);
        if (saver->queued.used == 0)
            buf_must_add(&saver->queued, members.data, members.used);
        lock_drop(&saver->queue_lock);
        saver->must_retry = true;
    }
    lock_drop(&saver->members_lock);
    buf_deinit(&members);
}

bool
saver_start(struct saver *saver, struct ring_setup *setup)
{
    saver->setup = setup;
    saver->chore = chore_new(run, saver);
    return saver->chore != NULL;
}

void
saver_stop(struct saver *saver)
{
    chore_free(saver->chore);
    saver->chore = NULL;
    saver->node = NULL;
    buf_deinit(&saver->queued);
}

bool
saver_write(struct saver *saver, enum node_file file, struct bytes bytes)
{
    struct buf outdated;
    bool is_saved;

    if (file != NODE_FILE_MEMBERS) return write_file(saver, file, bytes);
    lock_take(&saver->members_lock);
    outdated = take_queued(saver);
    is_saved = write_file(saver, file, bytes);
    lock_drop(&saver->members_lock);
    buf_deinit(&outdated);
    return is_saved;
}

void
saver_wake(struct saver *saver)
{
    chore_ask(saver->chore);
}

void
saver_queue_members(struct saver *saver, struct bytes bytes)
{
    lock_take(&saver->queue_lock);
    saver->queued.used = 0;
    buf_must_add(&saver->queued, bytes.data, bytes.size);
    lock_drop(&saver->queue_lock);
    saver_wake(saver);
}

void
saver_tick(struct saver *saver)
{
    if (atomic_exchange(&saver->must_retry, false)) saver_wake(saver);
}
