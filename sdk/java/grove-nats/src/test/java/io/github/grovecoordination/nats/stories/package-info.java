/** The Java programs for the stories in .ci, which all of Grove's libraries must pass. */
package io.github.grovecoordination.nats.stories;
