// Opens views at several widths, light and dark, and checks that everybody can read them.

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { barriers } = require("./accessibility");
const { screenshot, settled } = require("./browser");
const { faintTexts } = require("./contrast");

// `views()` has for each name: [address, what shows that it is drawn, a button to press].
function testLooks(cluster, views) {
  for (const dark of [false, true]) {
    for (const width of [390, 1280, 1920]) {
      const look = `${dark ? "dark" : "light"}-${width}`;
      test(`views have no overflow, low contrast or accessibility violation: ${look}`, async () => {
        const page = await cluster.open("cluster", { dark, width, height: 800 });
        for (const [name, [address, drawn, button]] of Object.entries(views())) {
          await page.goto(cluster.address(`/console#${address}`));
          if (button !== undefined)
            await page.getByRole("button", { name: button, exact: true }).click();
          await page.locator(drawn).first().waitFor();
          await settled(page);
          const over = await page.evaluate(
            () => document.documentElement.scrollWidth - window.innerWidth,
          );
          assert.ok(over <= 0, `${name}: ${over} pixels too wide`);
          assert.deepEqual(await page.evaluate(faintTexts), [], name);
          // It takes a second, so each layout and each set of colours is checked once.
          if (["light-390", "dark-1280"].includes(look))
            assert.deepEqual(await barriers(page), [], name);
          await screenshot(page, `console-${name}-${look}`);
          await page.keyboard.press("Escape");
        }
        await cluster.close(page, 404, 503);
      });
    }
  }
}

module.exports = { testLooks };
