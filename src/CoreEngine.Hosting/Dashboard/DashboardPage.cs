using System;
using System.IO;
using System.Security.Cryptography;
using System.Text;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Http;

namespace CoreEngine.Hosting.Dashboard;

/// <summary>The static page, with its style and script inlined. Its policy allows no other code.</summary>
internal static class DashboardPage
{
    private static readonly string Style = Read("dashboard.css");
    private static readonly string Script = Read("dashboard.js");

    private static readonly string Html = Read("dashboard.html")
        .Replace("<style>", "<style>" + Style, StringComparison.Ordinal)
        .Replace("</script>", Script + "</script>", StringComparison.Ordinal);

    private static readonly string Policy =
        $"default-src 'none'; style-src {Hash(Style)}; script-src {Hash(Script)}; connect-src 'self'; img-src data:; "
        + "base-uri 'none'; form-action 'none'; frame-ancestors 'self'";

    internal static Task WriteAsync(HttpResponse response)
    {
        response.ContentType = "text/html; charset=utf-8";
        response.Headers.ContentSecurityPolicy = Policy;
        return response.WriteAsync(Html, response.HttpContext.RequestAborted);
    }

    /// <summary>Normalizes line endings, as a browser does before it checks a hash.</summary>
    private static string Read(string name)
    {
        using var reader = new StreamReader(typeof(DashboardPage).Assembly.GetManifestResourceStream(name)!);
        return reader.ReadToEnd().ReplaceLineEndings("\n");
    }

    private static string Hash(string text) =>
        $"'sha256-{Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(text)))}'";
}
