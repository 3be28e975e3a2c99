//! Draws curves as SVG, for benchmarks, reports and sweeps.
//!
//! A [`Chart`] is one diagram, which can be part of a page. [`picture`] arranges charts in a self-contained file.
//! Colours follow the reader's light or dark theme.

mod axis;
mod chart;

pub use axis::Axis;
pub use chart::{Chart, Curve, Limit, Spread, escaped};

/// The style sheet for a page that contains charts.
pub const STYLE: &str = include_str!("style.css");

const WIDTH: f64 = 880.0;
const HEADER_HEIGHT: f64 = 76.0;

/// An SVG file with a headline, a line of smaller text, and rows of charts.
pub fn picture<'c>(headline: &str, details: &str, rows: impl IntoIterator<Item = &'c [Chart]>) -> String {
    let mut groups = Vec::new();
    let mut y = HEADER_HEIGHT;
    for row in rows {
        let width = WIDTH / f64::from(u8::try_from(row.len()).unwrap_or(u8::MAX));
        let mut row_height: f64 = 0.0;
        for (chart, column) in row.iter().zip(0_u32..) {
            let x = f64::from(column) * width;
            let (elements, height) = chart.draw(width);
            groups.push(format!("<g transform=\"translate({x} {y})\">\n{elements}\n</g>"));
            row_height = row_height.max(height);
        }
        y += row_height;
    }
    let headline = escaped(headline);
    let details = escaped(details);
    let groups = groups.join("\n");
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" class=\"plot\" viewBox=\"0 0 {WIDTH} {y}\" role=\"img\" \
         aria-labelledby=\"title\">\n<title id=\"title\">{headline}</title>\n<style>{STYLE}</style>\n\
         <rect class=\"paper\" width=\"{WIDTH}\" height=\"{y}\"/>\n\
         <text class=\"headline\" x=\"16\" y=\"34\">{headline}</text>\n\
         <text class=\"muted\" x=\"16\" y=\"58\">{details}</text>\n{groups}\n</svg>\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chart(text: &str) -> Chart {
        let curve = Curve { name: text.to_owned(), points: vec![(0.0, 1.0), (1.0, 2.0)], ..Curve::default() };
        Chart::new(text, text, Axis::categories([text.to_owned()]), vec![curve])
    }

    #[test]
    fn labels_are_escaped_in_the_svg() {
        let text = "<a href=\"x\">&";
        let svg = picture(text, text, [&[chart(text)][..]]);
        let document = roxmltree::Document::parse(&svg).expect("XML");
        let texts = document.descendants().filter(|node| node.has_tag_name("text"));
        // Headline, details, title, legend, name of the axis, and its label.
        assert_eq!(texts.filter(|node| node.text() == Some(text)).count(), 6);
    }

    #[test]
    fn a_time_without_data_is_a_gap_in_its_curve() {
        let mut chart = chart("latency");
        chart.curves[0].points.extend([(2.0, f64::NAN), (3.0, f64::NAN), (4.0, 1.5)]);
        let svg = chart.element();
        assert_eq!(svg.matches("<polyline").count(), 2);
        assert!(svg.contains("<circle") && !svg.contains("NaN"), "{svg}");
    }

    #[test]
    fn infinite_value_is_drawn_at_never_and_a_limit_is_always_in_sight() {
        let mut curve = chart("recovery").curves.remove(0);
        curve.points.push((2.0, f64::INFINITY));
        let limit = Limit { value: 50.0, name: "limit".to_owned() };
        let chart = Chart::new("", "", Axis::linear([2.0]), vec![curve]).with_limits(vec![limit]);
        let svg = chart.element();
        // The area is from y = 240 up to y = 60, in six steps.
        for part in [">never</text>", " 396.0,60.0\"", "class=\"limit\" d=\"M56 90.0H396\""] {
            assert!(svg.contains(part), "{part}: {svg}");
        }
    }

    #[test]
    fn svg_has_no_external_references() {
        let svg = picture("", "", [&[chart("sends")][..]]);
        let outside = svg.replace("http://www.w3.org/2000/svg", "");
        for reference in ["http", "href", "url(", "@import", "<script"] {
            assert!(!outside.contains(reference), "{reference}");
        }
    }
}
