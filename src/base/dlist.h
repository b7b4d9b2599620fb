/*
 * dlist.h - an intrusive, circular, doubly linked list. The head is a link too.
 */
#ifndef BASE_DLIST_H
#define BASE_DLIST_H

#include "base/base.h"

struct dlist {
    struct dlist *prev, *next;
};

/* The structure of which `link` is the given member. */
#define CONTAINER_OF(link, type, member)                                       \
    ((type *)(void *)((char *)(link)-offsetof(type, member)))

#define DLIST_FOR(link, head)                                                  \
    for ((link) = (head)->next; (link) != (head); (link) = (link)->next)
/* The body may remove `link`. */
#define DLIST_FOR_SAFE(link, following, head)                                  \
    for ((link) = (head)->next;                                                \
         (link) != (head) && ((following) = (link)->next, true);               \
         (link) = (following))

static inline void
dlist_init(struct dlist *link)
{
    link->prev = link->next = link;
}

static inline bool
dlist_is_empty(const struct dlist *head)
{
    return head->next == head;
}

static inline void
dlist_insert_after(struct dlist *place, struct dlist *link)
{
    *link = (struct dlist){place, place->next};
    place->next->prev = link;
    place->next = link;
}

static inline void
dlist_append(struct dlist *head, struct dlist *link)
{
    dlist_insert_after(head->prev, link);
}

/* Does nothing to a link that is in no list. */
static inline void
dlist_remove(struct dlist *link)
{
    link->prev->next = link->next;
    link->next->prev = link->prev;
    dlist_init(link);
}

#endif
