// The function for serverless-offline. It does what the body of its message says.

exports.handle = async (event) => {
  switch (event.Records[0].body) {
    case "raise":
      throw new Error("no card");
    case "raise a string":
      throw "no card";
    case "exit":
      process.exit(1);
      break;
    case "slow":
      await new Promise((resolve) => setTimeout(resolve, 300_000));
  }
};
