<!-- Solr's server. Its test framework has the class that starts Jetty without the files of a distribution. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>grove</groupId>
  <artifactId>solr</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>org.apache.solr</groupId>
      <artifactId>solr-test-framework</artifactId>
      <version>9.10.1</version>
    </dependency>
  </dependencies>
</project>
