/** Renders the report as an HTML page. */

import { plainText } from '../cli/output.ts';
import { documentOf } from '../page/document.ts';
import type { Report } from './report.ts';
import { reportOutput } from './text-report.ts';

export const pageOf = (report: Report): string =>
	documentOf({
		page: 'rehearse',
		title: 'hostmonitor: failure simulation',
		data: report,
		text: plainText(reportOutput(report)),
	});
