//! One diagram: title, legend, axes and curves.

use crate::axis::Axis;

/// The width of a chart in a page. On a phone, its text is still legible.
const WIDTH_IN_PAGE: f64 = 420.0;
const MARGIN: f64 = 16.0;
/// The left edge of the plot area. The labels of the vertical axis are to the left of it.
const AREA_LEFT: f64 = 56.0;
const AREA_HEIGHT: f64 = 180.0;
const LINE_HEIGHT: f64 = 20.0;
/// An upper estimate of a character's width, since the reader's font is not known.
const CHARACTER_WIDTH: f64 = 8.0;
/// The number of styles for curves in the style sheet.
const STYLES: usize = 6;

/// A diagram.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "plain data")]
pub struct Chart {
    /// The quantity on the vertical axis, with its unit.
    pub title: String,
    /// The quantity on the horizontal axis.
    pub x_title: String,
    pub x: Axis,
    pub y: Axis,
    /// The curves. Those with a name are listed in a legend.
    pub curves: Vec<Curve>,
    /// Ranges of the horizontal axis that are shaded, for example during faults.
    pub shaded: Vec<(f64, f64)>,
    /// Horizontal lines.
    pub limits: Vec<Limit>,
}

/// A value that the curves should not cross.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "plain data")]
pub struct Limit {
    pub value: f64,
    pub name: String,
}

/// A line through points, and bars that show the spread of repeated measurements.
#[derive(Clone, Debug, Default)]
pub struct Curve {
    /// Its name in the legend.
    pub name: String,
    /// The points of the line, from left to right. A value that is NaN leaves a gap, and an infinite one means "never".
    pub points: Vec<(f64, f64)>,
    /// The bars, each with its value on the horizontal axis.
    pub bars: Vec<(f64, Spread)>,
}

/// The range and the median of repeated measurements.
#[derive(Clone, Copy, Debug, PartialEq)]
#[allow(missing_docs, reason = "plain data")]
pub struct Spread {
    pub least: f64,
    /// The middle value, or the mean of the two in the middle.
    pub median: f64,
    pub most: f64,
}

impl Spread {
    /// The spread of these values; `None` if there are none.
    pub fn of(mut values: Vec<f64>) -> Option<Spread> {
        values.sort_unstable_by(f64::total_cmp);
        let last = values.len().checked_sub(1)?;
        Some(Spread {
            least: values[0],
            median: values[last / 2].midpoint(values[last.div_ceil(2)]),
            most: values[last],
        })
    }
}

impl Chart {
    /// A chart whose vertical axis is linear and fits the curves.
    pub fn new(title: &str, x_title: &str, x: Axis, curves: Vec<Curve>) -> Chart {
        Chart {
            title: title.to_owned(),
            x_title: x_title.to_owned(),
            x,
            y: Axis::linear(curves.iter().flat_map(Curve::values)),
            curves,
            shaded: Vec::new(),
            limits: Vec::new(),
        }
    }

    /// Adds limits, and fits a linear vertical axis to them and the curves.
    #[must_use]
    pub fn with_limits(self, limits: Vec<Limit>) -> Chart {
        let y = Axis::linear(self.values().chain(limits.iter().map(|it| it.value)));
        Chart { y, limits, ..self }
    }

    /// All values that are drawn along the vertical axis.
    pub fn values(&self) -> impl Iterator<Item = f64> {
        self.curves.iter().flat_map(Curve::values)
    }

    /// An `svg` element for a page that includes [`STYLE`](crate::STYLE).
    pub fn element(&self) -> String {
        let (elements, height) = self.draw(WIDTH_IN_PAGE);
        format!(
            "<svg class=\"plot\" viewBox=\"0 0 {WIDTH_IN_PAGE} {height}\" role=\"img\" aria-label=\"{}\">\n\
             {elements}\n</svg>\n",
            escaped(&self.title)
        )
    }

    /// Returns the SVG elements and their height.
    pub(crate) fn draw(&self, width: f64) -> (String, f64) {
        let mut out = vec![text("title", MARGIN, LINE_HEIGHT, &self.title)];
        let top = self.draw_legend(&mut out, width) + LINE_HEIGHT;
        let right = width - 1.5 * MARGIN;
        let bottom = top + AREA_HEIGHT;
        let x = |value| self.x.coordinate(value, AREA_LEFT, right);
        let y = |value| self.y.coordinate(value, bottom, top);
        for &(from, to) in &self.shaded {
            let (from, width) = (x(from), (x(to) - x(from)).max(2.0));
            out.push(format!(
                "<rect class=\"shaded\" x=\"{from:.1}\" y=\"{top}\" width=\"{width:.1}\" height=\"{AREA_HEIGHT}\"/>"
            ));
        }
        for (tick, label) in &self.y.ticks {
            out.push(format!("<path class=\"grid\" d=\"M{AREA_LEFT} {:.1}H{right}\"/>", y(*tick)));
            out.push(text("muted end", AREA_LEFT - 8.0, y(*tick) + 4.0, label));
        }
        // A label that would touch its neighbor moves to a lower line.
        let mut line_ends: Vec<f64> = Vec::new();
        let mut lowest = bottom;
        for (tick, label) in &self.x.ticks {
            let half = text_width(label) / 2.0;
            let free = line_ends.iter().position(|end| *end < x(*tick) - half);
            let line = free.unwrap_or(line_ends.len());
            line_ends.resize(line_ends.len().max(line + 1), 0.0);
            line_ends[line] = x(*tick) + half;
            let base = bottom + LINE_HEIGHT * float(line + 1);
            lowest = lowest.max(base);
            out.push(text("muted middle", x(*tick), base, label));
        }
        let middle = AREA_LEFT.midpoint(right);
        out.push(text("muted middle", middle, lowest + LINE_HEIGHT, &self.x_title));
        for Limit { value, name } in &self.limits {
            out.push(format!("<path class=\"limit\" d=\"M{AREA_LEFT} {:.1}H{right}\"/>", y(*value)));
            out.push(text("of-limit end", right, y(*value) - 5.0, name));
        }
        for (number, curve) in self.curves.iter().enumerate() {
            out.push(styled_group(number, &curve.draw(x, y)));
        }
        if self.values().next().is_none() {
            out.push(text("muted middle", middle, top + LINE_HEIGHT, "Nothing was measured."));
        }
        (out.join("\n"), lowest + 2.0 * LINE_HEIGHT)
    }

    /// Draws the legend below the title, and returns its last base line.
    fn draw_legend(&self, out: &mut Vec<String>, width: f64) -> f64 {
        let (mut x, mut y) = (width, LINE_HEIGHT);
        let curves = self.curves.iter().enumerate();
        for (number, curve) in curves.filter(|(_, curve)| !curve.name.is_empty()) {
            let needed = 28.0 + text_width(&curve.name) + MARGIN;
            if x + needed > width {
                (x, y) = (MARGIN, y + LINE_HEIGHT);
            }
            out.push(styled_group(number, &format!("<path d=\"M{x} {}h22\"/>", y - 4.0)));
            out.push(text("muted", x + 28.0, y, &curve.name));
            x += needed;
        }
        y
    }
}

impl Curve {
    fn values(&self) -> impl Iterator<Item = f64> {
        let bars = self.bars.iter().flat_map(|(_, bar)| [bar.least, bar.most]);
        let values = self.points.iter().map(|(_, value)| *value);
        values.filter(|value| !value.is_nan()).chain(bars)
    }

    fn draw(&self, x: impl Fn(f64) -> f64, y: impl Fn(f64) -> f64) -> String {
        let mut out = Vec::new();
        let parts = self.points.split(|(_, value)| value.is_nan());
        for part in parts.filter(|it| !it.is_empty() || self.points.is_empty()) {
            let points: Vec<String> = part.iter().map(|&(at, value)| format!("{:.1},{:.1}", x(at), y(value))).collect();
            let name = escaped(&self.name);
            let points = points.join(" ");
            out.push(format!("<polyline data-name=\"{name}\" points=\"{points}\"/>"));
            // A line through one point would be invisible.
            if let ([(at, value)], []) = (part, &self.bars[..]) {
                let (x, y) = (x(*at), y(*value));
                out.push(format!("<circle cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"1.5\"/>"));
            }
        }
        for &(at, bar) in &self.bars {
            let x = x(at);
            let least = y(bar.least);
            let median = y(bar.median);
            let most = y(bar.most);
            out.push(format!(
                "<path class=\"bar\" d=\"M{x:.1} {least:.1}m-5 0h10m-5 0V{most:.1}m-5 0h10\"/>\
                 <circle cx=\"{x:.1}\" cy=\"{median:.1}\" r=\"3\"/>"
            ));
        }
        out.join("\n")
    }
}

fn styled_group(curve: usize, elements: &str) -> String {
    format!("<g class=\"curve curve-{}\">{elements}</g>", curve % STYLES)
}

fn text(class: &str, x: f64, y: f64, text: &str) -> String {
    format!("<text class=\"{class}\" x=\"{x:.1}\" y=\"{y:.1}\">{}</text>", escaped(text))
}

fn text_width(text: &str) -> f64 {
    float(text.chars().count()) * CHARACTER_WIDTH
}

fn float(count: usize) -> f64 {
    u32::try_from(count).map_or(f64::MAX, f64::from)
}

/// Escapes text for an element or a quoted attribute of SVG or HTML. Control characters, which XML forbids, become
/// spaces.
pub fn escaped(text: &str) -> String {
    let text = text.replace('&', "&amp;").replace('<', "&lt;");
    let text = text.replace('>', "&gt;").replace('"', "&quot;");
    text.replace(char::is_control, " ")
}
