package io.github.grovecoordination.nats;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;

/** Reads files that people wrote, as the command grove does: UTF-8, or UTF-16 with a byte-order mark. */
final class TextFile {
  private static final String INVISIBLE = "[\\s\\p{Z}\\p{Cf}]+";

  private TextFile() {}

  static String read(Path file) throws IOException {
    try {
      byte[] bytes = Files.readAllBytes(file);
      boolean wide = bytes.length >= 2 && (bytes[0] == -1 && bytes[1] == -2 || bytes[0] == -2 && bytes[1] == -1);
      Charset charset = wide ? StandardCharsets.UTF_16 : StandardCharsets.UTF_8;
      return charset.newDecoder().decode(ByteBuffer.wrap(bytes)).toString().replace("\uFEFF", "");
    } catch (NoSuchFileException e) {
      throw new IOException(file + ": no such file", e);
    } catch (AccessDeniedException e) {
      throw new IOException(file + ": permission denied", e);
    } catch (CharacterCodingException e) {
      throw new IOException(file + ": the file is not UTF-8", e);
    } catch (IOException e) {
      throw new IOException(file + ": " + e.getMessage(), e);
    }
  }

  /** Returns the only line of a file, without the invisible characters around it. */
  static String readValue(Path file) throws IOException {
    String value = read(file).replaceAll("^" + INVISIBLE + "|" + INVISIBLE + "$", "");
    if (value.lines().count() != 1) {
      throw new IOException(file + (value.isEmpty() ? ": the file is empty" : ": the file must have only one line"));
    }
    return value;
  }
}
