/* The heap holds all of QuickJS's state. Restoring a snapshot of the heap undoes everything that a script has done since. */
#ifndef HEAP_H
#define HEAP_H

/* heap_save takes the snapshot. It is called once, at the end of grove_configure_with. */
void heap_save(void);

/* heap_restore returns to the snapshot. Every later call of the module must begin with it. */
void heap_restore(void);

#endif
