/** A JUnit 5 extension that runs a Grove server: {@link io.github.grovecoordination.junit.GroveExtension}. */
package io.github.grovecoordination.junit;
