/** Classes that are public only because jnats loads them by name. */
package io.github.grovecoordination.nats.internal;
