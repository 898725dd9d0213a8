// A line chart of a time series, in SVG.

import { redraw } from './api.js';
import { h } from './dom.js';

/** The time under the pointer, which all charts share; null if the pointer is elsewhere. */
let pointedTime = null;

const clock = time => new Date(time * 1000).toLocaleTimeString([], { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' });

/** The next round number, in a unit that is a power of `base`. */
function roundUp(value, base) {
  const unit = base ** Math.floor(Math.log(value) / Math.log(base));
  const scale = unit * 10 ** Math.floor(Math.log10(value / unit));
  return scale * [1, 2, 4, 6, 8, 10].find(factor => scale * factor >= value);
}

/**
 * Draws the fields `series` (`{key, label, tone}`) of `history.points`, with a vertical line for each of `marks` (`{time, label}`).
 * The marks' times are in seconds since 1970. The axis goes up to at least `minimum`.
 */
export function chart({ title, series, format, minimum, base = 10 }, history, marks) {
  const { step_seconds: step } = history;
  const points = history.points.map(point => ({ ...point, time: Date.parse(point.time) / 1000 }));
  const end = Math.max(Date.now() / 1000, points.at(-1)?.time ?? 0);
  const start = Math.min(points[0]?.time ?? end, end - 10 * step, ...marks.map(mark => mark.time - step));
  const values = points.flatMap(point => series.map(({ key }) => point[key] ?? 0));
  const top = roundUp(Math.max(minimum, ...values.map(value => value * 1.05)), base);
  const x = time => (100 * (time - start)) / (end - start);
  const y = value => 100 - (100 * value) / top;
  const pointed = pointedTime && points.find(point => Math.abs(point.time - pointedTime) <= step / 2);
  const shown = pointed || points.findLast(point => point.time > end - 3 * step);

  const lines = series.map(({ key, tone }) => {
    // A step without data leaves a gap.
    const runs = [];
    for (const point of points.filter(point => key in point)) {
      if (point.time - runs.at(-1)?.at(-1).time <= 1.5 * step) runs.at(-1).push(point); else runs.push([point]);
    }
    const line = run => `M${run.map(point => `${x(point.time).toFixed(2)} ${y(point[key]).toFixed(2)}`).join('L')}h0`;
    const area = run => `${line(run)}V100H${x(run[0].time).toFixed(2)}Z`;
    return h('g', { class: tone },
      h('path.area', { d: runs.map(area).join('') }),
      h('path.line', { d: runs.map(line).join('') }),
      h('path.line.single', { d: runs.filter(run => run.length === 1).map(line).join('') }));
  });

  function point(event) {
    const box = event.currentTarget.getBoundingClientRect();
    pointedTime = event.type === 'pointerleave' ? null : start + ((end - start) * (event.clientX - box.left)) / box.width;
    redraw();
  }

  return h('figure.chart',
    h('figcaption',
      h('span.title', title, pointed && h('span.muted', ` at ${clock(pointed.time)}`)),
      series.map(({ key, label, tone }) =>
        h('span.legend', label && h('span.swatch', { class: tone }), h('span.muted', label), h('b', shown?.[key] == null ? '–' : format(shown[key]))))),
    h('div.y-axis', { 'aria-hidden': 'true' }, [top, top / 2, 0].map(value => h('span', format(value)))),
    h('div.plot', { onpointermove: point, onpointerleave: point },
      h('svg', { viewBox: '0 0 100 100', preserveAspectRatio: 'none', role: 'img', 'aria-label': `${title} since ${clock(start)}` },
        h('path.grid', { d: 'M0 0H100M0 50H100M0 100H100' }),
        lines,
        pointed && h('path.cursor', { d: `M${x(pointed.time)} 0V100` })),
      marks.map(mark =>
        h('span.mark', { style: `left: ${Math.min(100, x(mark.time))}%` }, h('span', mark.label)))),
    h('div.x-axis', { 'aria-hidden': 'true' }, [start, (start + end) / 2, end].map(time => h('span', clock(time)))));
}
