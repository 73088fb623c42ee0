using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Mvc;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Hosting;

/// <summary>The form of every HTTP error: problem details (RFC 9457).</summary>
/// <remarks>Unlike the framework's result, it also works in a trimmed application without AddProblemDetails.</remarks>
internal sealed partial class ProblemResult(int status, string? detail, string? type = null)
    : IResult, IStatusCodeHttpResult, IContentTypeHttpResult, IValueHttpResult
{
    internal const string MediaType = "application/problem+json";

    /// <summary>ASP.NET Core's default options. A trimmed application may lack the contract.</summary>
    private static readonly ProblemJson Json =
        new(new(JsonSerializerDefaults.Web) { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });

    private readonly ProblemDetails _problem =
        TypedResults.Problem(detail, statusCode: status, type: type).ProblemDetails;

    public int? StatusCode => status;

    public string ContentType => MediaType;

    public object Value => _problem;

    public async Task ExecuteAsync(HttpContext httpContext)
    {
        // The application's writers choose a format by Accept, and MVC's may report success without writing anything.
        httpContext.Request.Headers.Accept = ContentType;
        (httpContext.Response.StatusCode, httpContext.Response.ContentType) = (status, null);
        var context = new ProblemDetailsContext { HttpContext = httpContext, ProblemDetails = _problem };
        if (httpContext.RequestServices.GetService<IProblemDetailsService>() is not { } service
            || !await service.TryWriteAsync(context).ConfigureAwait(false)
            || httpContext.Response is { ContentType: null, HasStarted: false })
        {
            await httpContext.Response.WriteAsJsonAsync(_problem, Json.ProblemDetails, ContentType)
                .ConfigureAwait(false);
        }
    }

    [JsonSerializable(typeof(ProblemDetails))]
    private sealed partial class ProblemJson : JsonSerializerContext;
}
