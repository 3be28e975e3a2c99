// The tests of the console, except for its lessons and for queue groups, in one browser.

const { after, before } = require("node:test");
const browser = require("./browser");

before(browser.start);
after(browser.stop);

require("./console");
require("./overview");
require("./queues");
require("./topics");
require("./deliveries");
require("./ease");
require("./session");
require("./actions");
require("./facts");
require("./faults");
require("./tasks");
require("./regional");
require("./memory");
