/*
 * batch_state.h - batches, and the pipelines whose commands they hold.
 *
 * A batch has commands of many clients for one set (one_set/batch.h). A
 * pipeline op has commands of one client for many sets (pipeline.h). Members
 * and items refer to each other until the command has its reply.
 */
#ifndef COORD_BATCH_STATE_H
#define COORD_BATCH_STATE_H

#include "base/memory.h"
#include "coord/op.h"

/* What the commands of a batch have in common. */
struct batch_kind {
    uint64_t set;
    uint64_t quorums; /* the connection's overrides, and their result */
    uint32_t flags;
    uint8_t proto, db;
    uint8_t phase; /* enum branch_phase; PHASE_DECIDE includes FINISH */
    bool is_write;
    bool is_divisible; /* see command/cmd_batch.h */
};

struct batch_member {
    struct op *op;
    uint32_t args_at, args_size;
    uint16_t spec, slot;
    uint8_t arg_count;
    uint8_t command; /* its place in the request; equal reads share one */
    uint8_t item;    /* if `op` is a pipeline, or a split command */
};

/* Return true for a part that has no op. `op` is then its parent. */
static inline bool
batch_member_is_part(const struct batch_member *member)
{
    return member->op->step == STEP_PARTS;
}

struct set_batch {
    struct batch_kind kind;
    uint64_t client; /* the id of the only one that may join it; 0: any */
    uint64_t serial; /* larger in younger batches */
    bool may_stall;  /* it follows a request that may wait for a lock */
    uint8_t class;   /* the least enum write_class */
    uint32_t count, room, command_count;
    uint32_t bytes; /* of arguments and expected replies */

    struct op *op; /* once it is sent; that owns it, and has the next two */
    struct buf args;
    struct rset_request number;

    struct set_batch *next;  /* in the queue of unsent ones */
    struct set_batch *older; /* in its bucket of open ones */
    uint8_t latest[64];      /* by slot: the count after its latest read */
    struct batch_member members[];
};

static inline void
batch_destroy(struct set_batch *batch)
{
    buf_deinit(&batch->args);
    mem_free(batch);
}

/* Lend the arguments to the batch's op, or take them back. */
static inline void
batch_swap_args(struct set_batch *batch)
{
    struct buf args = batch->args;

    batch->args = batch->op->args;
    batch->op->args = args;
}

/* Return 0 for reads, and once the request has ended. */
static inline uint64_t
batch_sequence(const struct set_batch *batch)
{
    return (batch->op != NULL ? &batch->op->set.request : &batch->number)
        ->sequence;
}

static inline struct bytes
batch_args_of(const struct set_batch *batch, const struct batch_member *member)
{
    const struct buf *args =
        batch->op != NULL ? &batch->op->args : &batch->args;

    return bytes_of(args->data + member->args_at, member->args_size);
}

enum { PIPELINE_MAX = 64 };

/* A pipeline op keeps these in `args`, and their replies in any order. */
struct pipeline_item {
    union {
        struct set_batch *batch;
        struct {
            uint32_t at, size;
        } reply;
    };
    uint16_t slot;
    uint8_t member;
    bool has_reply;
};

static inline struct pipeline_item *
pipeline_items(const struct op *op)
{
    return (void *)op->args.data;
}

#endif
