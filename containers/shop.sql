-- The sample table of the profile mysql in compose.yaml.
SET NAMES utf8mb4;

CREATE TABLE orders (
  id BIGINT AUTO_INCREMENT PRIMARY KEY,
  product VARCHAR(100) NOT NULL,
  price DECIMAL(10, 2) NOT NULL,
  ordered DATETIME(3) NOT NULL DEFAULT CURRENT_TIMESTAMP(3)
) CHARACTER SET utf8mb4;

INSERT INTO orders (product, price) VALUES ('teapot', 24.90), ('green tea', 7.50), ('café cup', 5.05);
