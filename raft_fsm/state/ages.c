/* Owns the counts of objects by second; see ages.h. */
#include "raft_fsm/state/ages.h"

#include <stddef.h>

#include "common/assert.h"

enum { SECOND_MS = 1000 };

struct age {
    struct tree_node node; /* first, so that a node is its age */
    uint64_t first_ms;     /* of all that it has counted */
    uint64_t count;
};

static struct age *of_node(const struct tree_node *node)
{
    return (struct age *)(uintptr_t)node;
}

static int compare(const void *key, const struct tree_node *node)
{
    uint64_t wanted = *(const uint64_t *)key / SECOND_MS;
    uint64_t second = of_node(node)->first_ms / SECOND_MS;
    return (wanted > second) - (wanted < second);
}

static struct age *find(const struct ages *ages, uint64_t began_ms)
{
    bool is_recent = ages->recent != NULL && compare(&began_ms, &ages->recent->node) == 0;
    return is_recent ? ages->recent : of_node(fsm_tree_find(&ages->seconds, &began_ms));
}

void fsm_ages_init(struct ages *ages)
{
    fsm_tree_init(&ages->seconds, compare);
    fsm_pool_init(&ages->pool, sizeof(struct age));
    ages->recent = NULL;
}

void fsm_ages_done(struct ages *ages)
{
    for (struct tree_node *node; (node = fsm_tree_take_apart(&ages->seconds)) != NULL;) {
        fsm_pool_give(&ages->pool, node);
    }
    fsm_pool_done(&ages->pool);
}

void fsm_ages_add(struct ages *ages, uint64_t began_ms)
{
    struct age *age = find(ages, began_ms);
    if (age == NULL) {
        age = fsm_pool_take(&ages->pool);
        age->first_ms = began_ms;
        (void)fsm_tree_insert(&ages->seconds, &began_ms, &age->node);
    }
    age->first_ms = began_ms < age->first_ms ? began_ms : age->first_ms;
    age->count++;
    ages->recent = age;
}

void fsm_ages_remove(struct ages *ages, uint64_t began_ms)
{
    struct age *age = find(ages, began_ms);
    LOCKSTEP_ASSERT(age != NULL);
    if (--age->count == 0) {
        ages->recent = ages->recent == age ? NULL : ages->recent;
        fsm_tree_remove(&ages->seconds, &age->node);
        fsm_pool_give(&ages->pool, age);
    }
}

uint64_t fsm_ages_oldest_ms(const struct ages *ages)
{
    struct tree_walk walk;
    fsm_tree_walk(&walk, &ages->seconds, NULL, true);
    const struct age *oldest = of_node(fsm_tree_next(&walk));
    return oldest == NULL ? UINT64_MAX : oldest->first_ms;
}
