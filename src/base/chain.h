/*
 * chain.h - an intrusive, circular, doubly linked list. The head is a link too.
 */
#ifndef BASE_CHAIN_H
#define BASE_CHAIN_H

#include "base/base.h"

struct chain {
    struct chain *prev, *next;
};

/* The structure of which `link` is the given member. */
#define CONTAINER_OF(link, type, member)                                       \
    ((type *)(void *)((char *)(link)-offsetof(type, member)))

#define CHAIN_FOR(link, head)                                                  \
    for ((link) = (head)->next; (link) != (head); (link) = (link)->next)
/* The body may remove `link`. */
#define CHAIN_FOR_SAFE(link, following, head)                                  \
    for ((link) = (head)->next;                                                \
         (link) != (head) && ((following) = (link)->next, true);               \
         (link) = (following))

static inline void
chain_init(struct chain *link)
{
    link->prev = link->next = link;
}

static inline bool
chain_is_empty(const struct chain *head)
{
    return head->next == head;
}

static inline void
chain_insert_after(struct chain *place, struct chain *link)
{
    *link = (struct chain){place, place->next};
    place->next->prev = link;
    place->next = link;
}

static inline void
chain_append(struct chain *head, struct chain *link)
{
    chain_insert_after(head->prev, link);
}

/* Does nothing to a link that is in no list. */
static inline void
chain_remove(struct chain *link)
{
    link->prev->next = link->next;
    link->next->prev = link->prev;
    chain_init(link);
}

#endif
