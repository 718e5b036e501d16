import sys

from pyspark.sql import SparkSession
from pyspark.sql.functions import col, from_json

spark = SparkSession.builder.getOrCreate()

records = (
    spark.readStream.format("kafka")
    .option("kafka.bootstrap.servers", "klamm:19092")
    .option("subscribe", "receipts")
    .option("startingOffsets", "earliest")  # only while the checkpoint is empty
    .load()
)
receipts = records.select(from_json(col("value").cast("string"), "customer STRING, cents LONG").alias("receipt"))
totals = receipts.select("receipt.*").groupBy("customer").sum("cents").orderBy("customer")

query = (
    totals.writeStream.format("console")
    .outputMode("complete")
    .option("checkpointLocation", f"/checkpoints/{sys.argv[1]}")
    .trigger(availableNow=True)  # reads what the topic has, and ends
    .start()
)
query.awaitTermination()
print(f"records read: {sum(batch.numInputRows for batch in query.recentProgress)}")
