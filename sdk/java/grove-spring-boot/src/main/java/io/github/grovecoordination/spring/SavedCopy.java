package io.github.grovecoordination.spring;

import io.github.grovecoordination.nats.Data;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.UserPrincipal;
import java.time.Instant;
import java.util.Collections;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import java.util.zip.ZipOutputStream;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;

/** Keeps the last good copy in a zip file that only its user can read. The file's time says when it was last current. */
final class SavedCopy {
  private static final Log LOG = LogFactory.getLog(SavedCopy.class);

  private final Path file;
  private final Path rejected; // has the digest of the last copy that the service has rejected
  private volatile String failure;

  SavedCopy(Path directory, String name) {
    file = directory.resolve(name + ".zip");
    rejected = directory.resolve(name + ".rejected");
  }

  /** Returns the copy, unless the file is missing, damaged or of another user. */
  Optional<Copy> read() {
    SortedMap<String, Data> nodes = new TreeMap<>();
    try (ZipFile zip = new ZipFile(own(file).toFile())) {
      for (ZipEntry entry : Collections.list(zip.entries())) {
        nodes.put("/" + entry.getName(), Data.of(zip.getInputStream(entry).readAllBytes()));
      }
      Copy copy = new Copy(nodes);
      return Optional.of(copy).filter(whole -> whole.digest().equals(zip.getComment()));
    } catch (IOException | IllegalArgumentException e) {
      return Optional.empty();
    }
  }

  Instant confirmed() {
    return Instant.ofEpochMilli(file.toFile().lastModified());
  }

  /** Notes when the copy was current, and reports whether the file is there. */
  boolean confirm(Instant time) {
    return file.toFile().setLastModified(time.toEpochMilli());
  }

  /** Returns why the last write has failed, or null. */
  String failure() {
    return failure;
  }

  void write(Copy copy) {
    try {
      ByteArrayOutputStream bytes = new ByteArrayOutputStream();
      try (ZipOutputStream zip = new ZipOutputStream(bytes)) {
        zip.setComment(copy.digest());
        for (Map.Entry<String, Data> node : copy.nodes().entrySet()) {
          zip.putNextEntry(new ZipEntry(node.getKey().substring(1)));
          zip.write(node.getValue().bytes());
        }
      }
      replace(file, bytes.toByteArray());
      Files.deleteIfExists(rejected);
      failure = null;
    } catch (IOException e) {
      if (failure == null) {
        LOG.warn("Cannot save the configuration for a start during an outage; set grove.state-dir to a writable directory: " + e);
      }
      failure = e.toString();
    }
  }

  void noteRejected(Copy copy) {
    try {
      replace(rejected, copy.digest().getBytes(StandardCharsets.UTF_8));
    } catch (IOException e) {
      LOG.debug("The next start checks the rejected configuration itself", e);
    }
  }

  /** Reports whether the last run has rejected a copy. It says so once, because a new version of the service may need that copy. */
  boolean takeRejected(Copy copy) {
    try {
      return Files.readString(own(rejected)).equals(copy.digest()) && Files.deleteIfExists(rejected);
    } catch (IOException e) {
      return false;
    }
  }

  /** Refuses a file that another user has put into a shared directory. Java does not tell the ID of its own user. */
  private static Path own(Path file) throws IOException {
    UserPrincipal owner = Files.getOwner(file, LinkOption.NOFOLLOW_LINKS);
    Path created = Files.createTempFile(file.getParent(), null, null);
    try {
      if (!owner.equals(Files.getOwner(created))) {
        LOG.warn("Ignoring " + file + ", because it belongs to the user " + owner);
        throw new AccessDeniedException(file.toString());
      }
      return file;
    } finally {
      Files.delete(created);
    }
  }

  private static void replace(Path target, byte[] data) throws IOException {
    Path directory = Files.createDirectories(target.getParent());
    Path temporary = Files.createTempFile(directory, null, null); // has the mode 0600
    try {
      Files.write(temporary, data, StandardOpenOption.WRITE, StandardOpenOption.SYNC);
      Files.move(temporary, target, StandardCopyOption.ATOMIC_MOVE);
    } finally {
      Files.deleteIfExists(temporary);
    }
  }

  @Override
  public String toString() {
    return file.toString();
  }
}
