// The console with queue groups. Six nodes leave no processor for other tests.

const { after, before } = require("node:test");
const browser = require("./browser");

before(browser.start);
after(browser.stop);

require("./groups");
require("./spread");
