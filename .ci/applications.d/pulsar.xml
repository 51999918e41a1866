<!-- Pulsar's broker, with BookKeeper's bookie. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>grove</groupId>
  <artifactId>pulsar</artifactId>
  <version>1</version>
  <!-- The libraries get the versions that Pulsar's distribution has. -->
  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>org.apache.pulsar</groupId>
        <artifactId>pulsar</artifactId>
        <version>4.2.4</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
    </dependencies>
  </dependencyManagement>
  <dependencies>
    <dependency>
      <groupId>org.apache.pulsar</groupId>
      <artifactId>pulsar-broker</artifactId>
      <version>4.2.4</version>
    </dependency>
  </dependencies>
</project>
