"""The style sheet of a run's HTML report, and the content security policy that allows it.

`page.py` puts both into the page. The policy names the sheet's SHA-256, so the page has to contain `STYLE` unchanged,
and `style` attributes have no effect. The sheet has a light and a dark scheme, and works from a width of 320 pixels.
The other modules of this package set its classes: search for a class's name there before changing its rule.
"""

import base64
import hashlib
from typing import Final

#: The colours are variables. `--l0` to `--l7` are those of a chart's lines. They contrast with white and black, and
#: differ in lightness for readers who cannot distinguish hues. A backslash at a line's end only wraps this file.
STYLE: Final = """
:root{color-scheme:light dark;--page:#f6f7f9;--card:#fff;--ink:#1b2330;--soft:#4d5868;--edge:#d5dae1;--accent:#0b5cad;\
--bad:#a3182a;
--good:#14612f;--odd:#7a4a00;--odd-fill:#fff1d6;--band:#0b5cad2e;--l0:#0b5cad;--l1:#b3460b;--l2:#14612f;--l3:#7b2d8b;--l4:#1b2330;
--l5:#8a6100;--l6:#0a7a80;--l7:#a3184f}
@media (prefers-color-scheme:dark){:root{--page:#12161c;--card:#1b212a;--ink:#e9edf3;--soft:#aeb8c6;--edge:#38424f;\
--accent:#7db9ff;
--bad:#ff9aa5;--good:#7fd69a;--odd:#ffd48a;--odd-fill:#3d2e0f;--band:#7db9ff33;--l0:#7db9ff;--l1:#ffa46b;--l2:#7fd69a;--l3:#dba4ea;
--l4:#e9edf3;--l5:#e6c45c;--l6:#6cd3d9;--l7:#ff9dc0}}
*{box-sizing:border-box}
body{margin:0;background:var(--page);color:var(--ink);\
font:1rem/1.5 system-ui,-apple-system,"Segoe UI",Roboto,sans-serif;
overflow-wrap:anywhere}
.skip{position:absolute;left:-100vw}.skip:focus{left:.5rem;top:.5rem;background:var(--card);\
padding:.5rem 1rem;z-index:1}
header,main,footer{max-width:72rem;margin:0 auto;padding:0 1rem}
header{padding-top:1.25rem}footer{padding-bottom:2rem;color:var(--soft);font-size:.875rem}
h1{font-size:1.6rem;line-height:1.2;margin:0 0 .25rem}h2{font-size:1.2rem;margin:0 0 .75rem}h3{font-size:1rem;\
margin:1.25rem 0 .5rem}
p{margin:.4rem 0 .8rem;max-width:46rem}a{color:var(--accent)}
nav ul{display:flex;flex-wrap:wrap;gap:.25rem 1rem;list-style:none;padding:0;margin:.75rem 0}
nav a{display:inline-block;padding:.25rem 0}
section{background:var(--card);border:1px solid var(--edge);border-radius:.6rem;padding:1rem;margin:1rem 0}
.badges{display:flex;flex-wrap:wrap;gap:.5rem;margin:.5rem 0;padding:0;list-style:none}
.badges li{border:1px solid currentColor;border-radius:1rem;padding:.05rem .7rem;font-size:.9rem;font-weight:600}
.good{color:var(--good)}.bad{color:var(--bad)}.odd{color:var(--odd);background:var(--odd-fill)}
.note{color:var(--soft);font-size:.9rem}.lead{color:var(--soft);margin-top:0}
.alert{border-left:.3rem solid var(--bad);padding:.25rem .75rem;margin:.5rem 0 1rem}
.figures{display:grid;grid-template-columns:repeat(auto-fit,minmax(9.5rem,1fr));gap:.5rem;margin:0}
.figures div{border:1px solid var(--edge);border-radius:.5rem;padding:.5rem .75rem;background:var(--card)}
.figures dt{color:var(--soft);font-size:.85rem}.figures dd{margin:0;font-size:1.3rem;font-weight:650;line-height:1.25}
.figures dd small{display:block;font-size:.8rem;font-weight:400;color:var(--soft)}
.facts{display:grid;grid-template-columns:repeat(auto-fit,minmax(min(100%,26rem),1fr));gap:0 1.5rem;margin:0}
.facts div{display:grid;grid-template-columns:13rem 1fr;gap:.5rem;border-top:1px solid var(--edge);padding:.3rem 0}
.facts dt{color:var(--soft)}.facts dd{margin:0;min-width:0}
@media (max-width:26rem){.facts div{grid-template-columns:1fr;gap:0}}
.timeline .line path{stroke-width:1.2}
.charts+.scroller,.charts+.charts{margin-top:1rem}
@media (max-width:26rem){svg text{font-size:13px}}
.charts{display:grid;grid-template-columns:repeat(auto-fit,minmax(min(100%,19rem),1fr));gap:1rem}
.pairs{grid-template-columns:repeat(auto-fit,minmax(min(100%,26rem),1fr))}td .badges{margin:0}
figure{margin:0;max-width:30rem}figcaption{font-weight:600;margin-bottom:.25rem}figure svg{display:block;\
width:100%;height:auto}
svg text{fill:var(--soft);font-size:11.5px;font-family:inherit}.grid{stroke:var(--edge)}
.line path{fill:none;stroke-width:2;stroke-linejoin:round}.line .mark{stroke-width:1.6}.band{fill:var(--band)}
.line-0{stroke:var(--l0);color:var(--l0)}.line-1{stroke:var(--l1);color:var(--l1)}.line-2{stroke:var(--l2);color:var(--l2)}
.line-3{stroke:var(--l3);color:var(--l3)}.line-4{stroke:var(--l4);color:var(--l4)}.line-5{stroke:var(--l5);color:var(--l5)}
.line-6{stroke:var(--l6);color:var(--l6)}.line-7{stroke:var(--l7);color:var(--l7)}
.line circle,.line rect{fill:currentColor;stroke:none}.line .mark{fill:currentColor}
.bar{fill:var(--l0)}.stripe{stroke:var(--l1);stroke-width:1.6;fill:none}.refused{stroke:var(--l1)}
.shares{display:block;width:9rem;height:.9rem}.share-0{fill:var(--l0)}.share-1{fill:var(--l1)}
.seen{grid-template-columns:repeat(auto-fit,minmax(min(100%,13rem),1fr))}.seen figcaption{font-weight:400;\
font-size:.875rem}
.truth rect,.found rect{fill:none;stroke:#14612f;stroke-width:1.4}.found rect{stroke:#a3184f;stroke-dasharray:6 3}
.truth .ground,.found .ground{stroke:#fff;stroke-width:3;stroke-dasharray:none;opacity:.75}
.sampled{white-space:nowrap;margin-right:1rem}.sample{width:34px;height:14px;vertical-align:middle}
.key{display:flex;flex-wrap:wrap;gap:.1rem 1rem;list-style:none;padding:0;margin:.35rem 0 0;font-size:.875rem}
.key li{display:flex;align-items:center;gap:.4rem}.key svg{width:34px;height:14px;flex:none}
details{margin:.6rem 0}summary{cursor:pointer;padding:.25rem 0;color:var(--accent)}
.scroller{overflow-x:auto;max-width:100%}.scroller:focus-visible,a:focus-visible,summary:focus-visible,pre:focus-visible{
outline:.15rem solid var(--accent);outline-offset:.1rem}
table{border-collapse:collapse;font-size:.9rem;overflow-wrap:normal}caption{text-align:left;font-weight:600;\
padding:.25rem 0}
th,td{text-align:left;padding:.25rem .75rem .25rem 0;border-top:1px solid var(--edge);vertical-align:top;\
font-weight:400}
thead th{border-top:0;color:var(--soft);font-weight:600;white-space:nowrap}.number{text-align:right;white-space:nowrap;
font-variant-numeric:tabular-nums}
.confusion,.trade{margin-top:1rem}.confusion table,.trade table{min-width:min(100%,26rem)}
.confusion td{padding:.25rem .6rem}.confusion strong{color:var(--good)}.confusion em{color:var(--bad);font-style:normal}
.dots{fill:var(--l0);fill-opacity:.45}.exact{stroke:var(--l1);stroke-width:1.4;stroke-dasharray:6 3}
.ranking table{width:min(100%,46rem)}.ranking thead th{white-space:normal;vertical-align:bottom}
.ranking tbody th{overflow-wrap:anywhere;width:22%}.ranking tr>:last-child{padding-right:0}
.ranking .shares{display:inline-block;width:clamp(2rem,25vw - 3.5rem,16rem);height:.6rem;margin-left:.5rem;\
background:var(--band)}
.inputs :is(th,td){white-space:nowrap;font-variant-numeric:tabular-nums}
.inputs tr>:nth-child(4){border-left:1px solid var(--edge);padding-left:.75rem}
.seen svg.example{max-width:13rem}
.card .facts{display:block}.card .facts div{grid-template-columns:min(7rem,100%) minmax(0,52rem)}
@media (max-width:26rem){.card .facts div{display:block}}
ul.note{padding-left:1.2rem;max-width:52rem}.unseen{position:absolute;clip-path:inset(50%)}
.forest table{width:100%}.forest tbody :is(th,td){vertical-align:middle}.forest small{color:var(--soft)}
.forest tbody th{overflow-wrap:anywhere;min-width:8rem}.forest tfoot td{height:1.6rem}
.forest tr>:nth-child(2){position:relative;width:26%;min-width:15rem}
.forest :is(th,td)>svg{position:absolute;inset:0;width:100%;height:100%}.forest svg{overflow:visible}
.forest text{text-anchor:middle;font-weight:400}.forest :is(circle,path){fill:var(--l0)}.no-effect{stroke:var(--soft)}
.forest :is(.interval,circle){stroke:var(--l0);stroke-width:2}.forest .unsure{fill:var(--card)}
tr.sum th,tr.sum td{font-weight:650}td.words{min-width:16rem}
pre{background:var(--page);border:1px solid var(--edge);border-radius:.4rem;padding:.6rem .75rem;overflow-x:auto;\
margin:.4rem 0 .9rem;
font-size:.85rem;overflow-wrap:normal}
p code{display:inline-block}code{font-family:ui-monospace,SFMono-Regular,Menlo,Consolas,monospace;font-size:.9em}
@media print{body{background:#fff}section{break-inside:avoid}nav,.skip{display:none}}
"""


def policy(*, has_images: bool = False) -> str:
    """Return the page's content security policy. It allows only `STYLE`, and embedded images if it `has_images`."""
    digest = base64.b64encode(hashlib.sha256(STYLE.encode()).digest()).decode()
    images = "img-src data:; " if has_images else ""
    return f"default-src 'none'; {images}style-src 'sha256-{digest}'; base-uri 'none'; form-action 'none'"
