/*
 * thread_cache.h - the free blocks that the allocator keeps for each thread.
 * memory.c implements it.
 */
#ifndef BASE_THREAD_CACHE_H
#define BASE_THREAD_CACHE_H

/* Release those of the calling thread. */
void mem_flush_thread(void);

#endif
