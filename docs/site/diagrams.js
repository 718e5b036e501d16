// Draws the Mermaid diagrams of a page. If the library cannot be loaded, their source stays visible.
(() => {
  const blocks = [...document.querySelectorAll("code.language-mermaid")];
  if (blocks.length === 0) return;

  const library = document.createElement("script");
  library.src = "https://cdn.jsdelivr.net/npm/mermaid@11.17.2/dist/mermaid.min.js";
  library.integrity = "sha384-EOXBFmc3gx5mb+vn0vPvvGqACToJD24hhacX5Yx+8NUUQrHIle/Qi5Bg9o3zKwW2";
  library.crossOrigin = "anonymous";
  library.onload = async () => {
    mermaid.initialize({ startOnLoad: false, theme: "neutral" });
    for (const [number, block] of blocks.entries()) {
      const figure = document.createElement("div");
      figure.className = "diagram";
      // The colours of a diagram do not follow the theme of the site.
      figure.style.cssText = "background: white; padding: 1em; text-align: center";
      figure.innerHTML = (await mermaid.render(`diagram-${number}`, block.textContent)).svg;
      block.parentElement.replaceWith(figure);
    }
  };
  document.head.append(library);
})();
