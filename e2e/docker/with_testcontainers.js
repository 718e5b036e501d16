// Starts the image with Testcontainers, and runs the arguments with the address of the broker in KLAMM_BOOTSTRAP.
const { execFileSync } = require("node:child_process");
const { KafkaContainer } = require("@testcontainers/kafka");

(async () => {
  // The module takes a version below 8 for an image with ZooKeeper.
  for (const tag of ["0.1.0", "8.0.0"]) {
    const kafka = await new KafkaContainer(`localhost/klamm-broker:${tag}`).start();
    const env = { ...process.env, KLAMM_BOOTSTRAP: `${kafka.getHost()}:${kafka.getMappedPort(9093)}` };
    try {
      execFileSync(process.argv[2], process.argv.slice(3), { env, stdio: "inherit" });
    } finally {
      await kafka.stop();
    }
  }
})();
