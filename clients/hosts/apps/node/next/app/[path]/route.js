import { statusOf } from '../../../common'

export async function GET(request) {
  return new Response(null, { status: await statusOf(request.nextUrl.pathname, request.headers.get('X-Api-Key')) })
}
