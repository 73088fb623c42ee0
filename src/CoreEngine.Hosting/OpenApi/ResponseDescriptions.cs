using System;
using System.Collections.Generic;
using System.Linq;
using System.Reflection;
using CoreEngine.Generated;
using CoreEngine.Typed;
using Microsoft.AspNetCore.Http.Metadata;
using Microsoft.AspNetCore.Mvc;
using Microsoft.AspNetCore.Mvc.ApiExplorer;
using Microsoft.AspNetCore.Mvc.Controllers;

namespace CoreEngine.Hosting.OpenApi;

/// <summary>Tells the API explorer, and so OpenAPI, the responses of each endpoint that returns ToHttpResult. What the
/// application has declared itself stays.</summary>
internal sealed class ResponseDescriptions : IApiDescriptionProvider
{
    private static readonly int[] OfCommand = [202, 409, 410, 422, 500, 503];
    private static readonly int[] OfQuery = [404, 422, 503];
    private static readonly int[] OfReceipt = [410, 422, 500, 503];
    private static readonly int[] OfChange = [409, 410, 422, 424, 500, 503];

    /// <summary>After the providers that create the descriptions.</summary>
    public int Order => 0;

    public void OnProvidersExecuting(ApiDescriptionProviderContext context)
    {
        foreach (ApiDescription endpoint in context.Results)
        {
            IList<object> metadata = endpoint.ActionDescriptor.EndpointMetadata;
            IDeclaredMethod[] named = [.. metadata.OfType<IDeclaredMethod>()];
            if (named is not [])
            {
                Describe(endpoint, [.. named.Select(OutcomesOf)], named);
            }
            else if (HandlerCalls.IsSupported && HandlerOf(endpoint) is { } handler
                && new HandlerCalls(handler) is { Results: not [] } calls)
            {
                Outcomes[] results = [.. calls.Results.Select(OutcomesOf)];
                IDeclaredMethod[] methods = [.. calls.Methods.Where(it => results.Any(OutcomesOf(it).MayBe))];
                Describe(endpoint, results[^1].IsOpen ? [.. results, .. methods.Select(OutcomesOf)] : results, methods);
            }
        }
    }

    public void OnProvidersExecuted(ApiDescriptionProviderContext context)
    {
    }

    private static MethodInfo? HandlerOf(ApiDescription endpoint) =>
        (endpoint.ActionDescriptor as ControllerActionDescriptor)?.MethodInfo
        ?? endpoint.ActionDescriptor.EndpointMetadata.OfType<MethodInfo>().FirstOrDefault();

    private static Outcomes OutcomesOf(IDeclaredMethod method) =>
        new(method.ResultType, method.IsQuery ? OfQuery : OfCommand);

    private static Outcomes OutcomesOf(Type result) =>
        result == typeof(Receipt) ? new(typeof(ValueTuple), OfReceipt)
        : result == typeof(DocumentReceipt) ? new(typeof(long), OfChange)
        : new(
            result.GetGenericArguments()[0],
            result.GetGenericTypeDefinition() == typeof(CommandResult<>) ? OfCommand : OfQuery);

    /// <param name="results">The last one gives the reply. A handler returns earlier ones if they have failed.</param>
    private static void Describe(ApiDescription endpoint, Outcomes[] results, IDeclaredMethod[] methods)
    {
        IList<ApiResponseType> responses = endpoint.SupportedResponseTypes;
        if (!endpoint.ActionDescriptor.EndpointMetadata.Any(DeclaresSuccess) && !results[^1].IsOpen)
        {
            // The framework assumes 200 without a body.
            if (responses.FirstOrDefault(static it => it.StatusCode == 200) is { } assumed)
            {
                _ = responses.Remove(assumed);
            }

            responses.Add(results[^1].Reply == typeof(ValueTuple)
                ? new() { StatusCode = 204, Type = typeof(void) }
                : Response(200, results[^1].Reply, "application/json"));
        }

        ILookup<int, DeclaredRejection> rejections =
            methods.SelectMany(static it => it.Rejections).ToLookup(static it => it.Status);
        foreach (int status in results.SelectMany(static it => it.Others)
            .Concat(rejections.Select(static it => it.Key))
            .Except([.. responses.Select(static it => it.StatusCode)])
            .Order())
        {
            responses.Add(status < 400
                ? new() { StatusCode = status, Type = typeof(void) }
                : Response(status, typeof(ProblemDetails), ProblemResult.MediaType));
        }

        foreach (ApiResponseType response in responses.Where(it => rejections.Contains(it.StatusCode)))
        {
            IEnumerable<string> types = rejections[response.StatusCode].Select(static it => it.ProblemType);
            response.Description ??= $"Problem types: {string.Join(", ", types.Distinct())}";
        }
    }

    private static bool DeclaresSuccess(object metadata) => metadata
        is IProducesResponseTypeMetadata { StatusCode: >= 200 and < 300 }
        or IApiResponseMetadataProvider { StatusCode: >= 200 and < 300, Type: not null };

    private static ApiResponseType Response(int status, Type body, string mediaType) =>
        new() { StatusCode = status, Type = body, ApiResponseFormats = { new() { MediaType = mediaType } } };

    /// <summary>The reply of one kind of result, and its other statuses.</summary>
    private sealed record Outcomes(Type Reply, int[] Others)
    {
        /// <summary>An asynchronous generic helper's IL does not show the reply's type.</summary>
        internal bool IsOpen => Reply.ContainsGenericParameters;

        internal bool MayBe(Outcomes result) => Others == result.Others && (Reply == result.Reply || result.IsOpen);
    }
}
