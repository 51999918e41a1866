/**
 * Gives a Spring Boot service its configuration from Grove, with {@code spring.config.import=grove:/shop/config}. A service
 * calls nothing in this package.
 *
 * <p>At the start, {@code LocationResolver} and {@code Loader} give Spring the files that {@code Startup} has chosen. Later,
 * {@code Follower} takes each change from {@code Mirrors}, lets {@code Refresher} check and apply it, saves it, and reports it.
 */
package io.github.grovecoordination.spring;
